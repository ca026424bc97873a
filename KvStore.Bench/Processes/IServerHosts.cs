namespace KvStore.Bench.Processes;

/// <summary>A host of its own for each server of a cluster.</summary>
internal interface IServerHosts
{
    /// <summary>The host's IP address.</summary>
    string AddressOf(int server);

    /// <summary>A directory on the host's disk.</summary>
    string DirectoryOf(int server);

    /// <summary>Words in front of a command that run it on the host, under the same process id.</summary>
    string[] CommandPrefix(int server);
}
