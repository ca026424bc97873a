namespace KvStore.Tests.Qualification;

/// <summary>One part of `./build.sh qualify`. It runs as root, in its own process, mount and network namespaces.</summary>
internal interface IPart
{
    /// <summary>The part fails after this time, and all its processes end.</summary>
    TimeSpan TimeLimit { get; }

    /// <summary>An exception fails the part.</summary>
    /// <param name="directory">A temporary directory. The files in its folder `logs` are kept after a failure.</param>
    Task RunAsync(Checks checks, string directory, CancellationToken stop);
}
