namespace KvStore.Core.Node.DataDirectory;

/// <summary>The lock of a data directory. A running node holds it, or a tool that inspects a stopped one.</summary>
internal static class NodeLock
{
    public const string FileName = "lock";
}
