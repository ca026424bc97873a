namespace KvStore.Daemon.Ctl.Framework.Output;

/// <summary>The reader of standard output has closed it (EPIPE).</summary>
internal sealed class OutputClosedException() : Exception("standard output is closed");
