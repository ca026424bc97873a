using System.ComponentModel;

namespace KvStore.Protocol.Snapshots;

/// <summary>A snapshot cannot be used. The message says where and why.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class SnapshotException(string message) : IOException(message);
