using KvStore.Tests.Harness;
using KvStore.Tests.Processes;
using NUnit.Framework;

namespace KvStore.Tests;

/// <summary>
/// The clusters that all fixtures share. Each starts at its first use, and has the HTTP API and the etcd listener.
/// A test that uses one harms no node, changes no policy, and keeps to its own keys and tokens. It does not dispose of it.
/// </summary>
[SetUpFixture]
internal sealed class SharedCluster
{
    private static readonly Lazy<KvdCluster> s_open = new(() => new KvdCluster(ClusterOptions.Etcd));
    private static readonly Lazy<KvdCluster> s_secured = new(() => new KvdCluster(ClusterOptions.Etcd with { IsSecured = true }));

    public static KvdCluster Open => Use(s_open);

    public static KvdCluster Secured => Use(s_secured);

    /// <summary>A prefix that only the running test uses. It has a hash tag, and ends with a slash.</summary>
    public static string Prefix => $"{{{TestContext.CurrentContext.Test.ID}}}/";

    [OneTimeTearDown]
    public void Stop()
    {
        if (s_open.IsValueCreated) s_open.Value.Dispose();
        if (s_secured.IsValueCreated) s_secured.Value.Dispose();
    }

    private static KvdCluster Use(Lazy<KvdCluster> cluster)
    {
        foreach (var node in cluster.Value.Nodes) TestProcesses.Add(node, isShared: true);
        return cluster.Value;
    }
}
