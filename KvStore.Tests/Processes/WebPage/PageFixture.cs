using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using NUnit.Framework;

namespace KvStore.Tests.Processes.WebPage;

/// <summary>A browser on the shared open cluster. Each test has a folder of its own.</summary>
internal abstract class PageFixture
{
    protected static KvdCluster Cluster => SharedCluster.Open;

    protected static string Folder => SharedCluster.Prefix;

    protected static string Key => $"{Folder}k";

    protected Chromium Browser { get; private set; } = null!;

    protected KvClient Client { get; private set; } = null!;

    [OneTimeSetUp]
    public async Task Start()
    {
        Browser = new Chromium();
        Client = await KvClient.ConnectAsync(Cluster.Endpoints);
    }

    [OneTimeTearDown]
    public async Task Stop()
    {
        Browser?.Dispose();
        if (Client is not null) await Client.DisposeAsync();
    }

    protected Task<BrowserTab> OpenKeyAsync(string? key = null) =>
        Browser.OpenAsync(Cluster.Nodes[0], "key", key ?? Key);

    protected Task<BrowserTab> OpenFolderAsync() => Browser.OpenAsync(Cluster.Nodes[0], "prefix", Folder);

    protected async Task PutAsync(string value, string? key = null, TimeSpan? ttl = null) =>
        await Client.PutAsync(key ?? Key, value, WriteOptions.Strong with { Ttl = ttl });

    protected async Task<ReadResult> StoredAsync(string? key = null) =>
        await Client.GetAsync(key ?? Key, ReadOptions.Quorum);
}
