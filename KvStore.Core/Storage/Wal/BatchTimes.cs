namespace KvStore.Core.Storage.Wal;

/// <summary>When a batch became durable, in nanoseconds on the boot-time clock.</summary>
/// <param name="Start">The address of the batch.</param>
/// <param name="End">The first address behind it.</param>
/// <param name="GatheredNs">When its first record was submitted.</param>
/// <param name="SyncedNs">When its sync ended.</param>
/// <param name="Records">The number of its records.</param>
internal readonly record struct BatchTimes(WalAddress Start, WalAddress End, long GatheredNs, long SyncedNs, int Records);
