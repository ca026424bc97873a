namespace KvStore.Core.Raft;

/// <summary>
/// A message to send. With <paramref name="AfterDurable"/>, it must wait until everything that was handed to the log so far is durable: entries,
/// truncations and hard states, including the hard state of the same <see cref="RaftReady"/>. Otherwise it leaves at once.
/// </summary>
internal readonly record struct OutgoingMessage(RaftMessage Message, bool AfterDurable);
