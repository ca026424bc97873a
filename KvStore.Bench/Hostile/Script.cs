namespace KvStore.Bench.Hostile;

/// <summary>What one connection sends: its opening, and then the same bytes again and again.</summary>
internal sealed record Script(byte[] Opening, byte[] Repeated);
