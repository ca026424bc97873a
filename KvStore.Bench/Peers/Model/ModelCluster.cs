using KvStore.Bench.Load;
using KvStore.Bench.Processes;

namespace KvStore.Bench.Peers.Model;

/// <summary>
/// Three processes of an external program that shows the limit of a machine: it has sockets, a hash table and a synced log that it copies to the other two,
/// and no consensus. `PROGRAM NODE PORT DIRECTORY` starts node 0, 1 or 2, which listens on 127.0.0.1 at PORT + NODE + 1, and prints `ready` when it has
/// reached the others. <see cref="ModelTarget"/> describes its protocol.
/// </summary>
internal sealed class ModelCluster(string program, string dataParent, int firstPort) : ServerCluster(StoreName, dataParent, firstPort)
{
    public const string StoreName = "model";

    public override string Settings => "three nodes without consensus: fast is acknowledged after the primary's sync, strong after a second node's as well";

    public override LoadOperation FillOperation => LoadOperation.FastPut;

    public override ILoadTarget CreateTarget(ConnectionDesign design) => new ModelTarget(FirstPort + 1);

    public override (string Program, string[] Arguments) CommandLineGet(string key) => throw new NotSupportedException("the model has no command-line tool");

    protected override ServerProcess Launch(int server) =>
        ServerProcess.Start($"m{server + 1}", program, [$"{server}", $"{FirstPort}", Data.Path], Data.Sub($"m{server + 1}.log"));

    protected override Task<bool> IsReadyAsync(CancellationToken cancellation) =>
        Task.FromResult(Processes.All(static process => process.LogTail().EndsWith("ready", StringComparison.Ordinal)));
}
