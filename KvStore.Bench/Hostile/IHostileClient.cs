using KvStore.Bench.Peers.Kvd;

namespace KvStore.Bench.Hostile;

/// <summary>One way to misbehave. To add another: implement this, and name it in <see cref="HostileCatalog"/>.</summary>
internal interface IHostileClient
{
    /// <summary>The name on the command line, such as `17mb-frames`.</summary>
    string Name { get; }

    /// <summary>Whether it uses the HTTP API. Ordinary clients are then measured there too.</summary>
    bool IsHttp => false;

    /// <summary>What the node has answered first on the connections of the last run, which shows that they have reached what they aim at.</summary>
    string Seen => "";

    /// <summary>For how many writes of 16 MiB others may rightly wait, in addition to what is allowed them anyway: a disk does one thing at a time.</summary>
    int LargeWritesAhead => 0;

    /// <summary>Writes what it needs, before anything is measured.</summary>
    Task PrepareAsync(KvdCluster cluster, CancellationToken cancellation) => Task.CompletedTask;

    /// <summary>Misbehaves until <paramref name="stop"/> is cancelled, then returns; errors of the server are what it wants.</summary>
    Task RunAsync(KvdCluster cluster, CancellationToken stop);
}
