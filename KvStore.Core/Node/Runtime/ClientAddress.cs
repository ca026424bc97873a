namespace KvStore.Core.Node.Runtime;

/// <summary>Where a client is. Its reads take turns with those of others by this (<see cref="FairQueue"/>). The default is the node itself, and all who come through its local socket.</summary>
/// <param name="Host">An IPv4 address, or the first half of an IPv6 address, because one host can have all addresses that begin with it.</param>
/// <param name="Port">Of the connection.</param>
public readonly record struct ClientAddress(ulong Host, ushort Port);
