using KvStore.Bench.Peers.Kvd;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Bench.Hostile;

/// <summary>Four values of 16 MiB lie in the cluster, and some clients do one thing again and again.</summary>
/// <param name="work">Gets a client and a value as large as any may be.</param>
/// <param name="holdsDisk">Others may wait for the disk as long as it needs for three such values.</param>
internal sealed class LargeValues(string name, int clients, Func<KvClient, byte[], CancellationToken, Task> work, bool holdsDisk) : IHostileClient
{
    public const int Values = 4;

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);
    private static readonly byte[] Value = NewValue();

    public string Name => name;

    public int LargeWritesAhead => holdsDisk ? 3 : 0;

    /// <summary>Looks for ten keys where there are none.</summary>
    public static Task ScanNothingAsync(KvClient client, byte[] value, CancellationToken stop) =>
        client.ScanPageAsync(new ScanRequest { Prefix = "nothing/"u8.ToArray(), LimitRecords = 10, KeysOnly = true }, Timeout, stop).AsTask();

    public static Task PutAsync(KvClient client, byte[] value, CancellationToken stop) =>
        client.PutAsync("large/0"u8.ToArray(), value, WriteOptions.Strong with { Timeout = Timeout }, stop).AsTask();

    public static async Task WriteAsync(KvdCluster cluster, CancellationToken cancellation)
    {
        await using KvClient client = await ConnectAsync(cluster, cancellation);
        for (int i = 0; i < Values; i++)
            await client.PutAsync(System.Text.Encoding.UTF8.GetBytes($"large/{i}"), Value, WriteOptions.Strong with { Timeout = Timeout }, cancellation);
    }

    public Task PrepareAsync(KvdCluster cluster, CancellationToken cancellation) => WriteAsync(cluster, cancellation);

    public Task RunAsync(KvdCluster cluster, CancellationToken stop) =>
        Task.WhenAll(Enumerable.Range(0, clients).Select(_ => Task.Run(() => WorkForeverAsync(cluster, stop), CancellationToken.None)));

    private async Task WorkForeverAsync(KvdCluster cluster, CancellationToken stop)
    {
        await using KvClient client = await ConnectAsync(cluster, CancellationToken.None);
        while (!stop.IsCancellationRequested)
        {
            try
            {
                await work(client, Value, stop);
            }
            catch (Exception error) when (error is KvException or OperationCanceledException)
            {
                // The request was refused, or the run was cancelled.
            }
        }
    }

    private static Task<KvClient> ConnectAsync(KvdCluster cluster, CancellationToken cancellation) =>
        KvClient.ConnectAsync(new KvClientOptions { Endpoints = cluster.Endpoints, Name = "hostile", Timeout = Timeout }, cancellation);

    /// <summary>Returns an incompressible value.</summary>
    private static byte[] NewValue()
    {
        var value = new byte[Limits.ValueBytes];
        new Random(1).NextBytes(value);
        return value;
    }
}
