namespace KvStore.Daemon.Reporting;

/// <summary>The latency of the requests that this node has answered in ten seconds. A figure is 0 if there was no such request.</summary>
internal readonly record struct OwnLatency(uint ReadMedianUs, uint ReadP99Us, uint WriteMedianUs, uint WriteP99Us);
