namespace KvStore.Daemon.Listeners;

/// <summary>An authenticated client connection of any protocol, as <see cref="ConnectionLimits"/> sees it. Any thread may call it.</summary>
internal interface IClientConnection
{
    /// <inheritdoc cref="Core.Node.Runtime.ClientAddress.Host"/>
    ulong Host { get; }

    Login Login { get; }

    /// <summary>The number of requests in flight.</summary>
    int Pending { get; }

    /// <summary>The time since the client last sent anything.</summary>
    long SilentMs { get; }

    /// <summary>Runs once a second, for keep-alives and timeouts.</summary>
    void Tick();

    /// <summary>Waits until all requests are answered, then asks the client to close. The node must be refusing new requests already.</summary>
    Task DrainAsync();

    /// <summary>Refuses new requests, drains, and closes within about a second, because a client of another host needs the slot.</summary>
    Task EvictAsync();

    /// <summary>Closes at once.</summary>
    void Close();

    /// <summary>Ends the connection, because its token is no longer valid, or has lost a right.</summary>
    void OnRevoked() => Close();
}
