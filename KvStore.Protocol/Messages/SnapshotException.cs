namespace KvStore.Protocol.Messages;

/// <summary>A snapshot cannot be used. The message says where and why.</summary>
internal sealed class SnapshotException(string message) : IOException(message);
