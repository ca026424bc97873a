namespace KvStore.Protocol.Links;

/// <summary>The pauses between repeated attempts. Each is twice the previous one, up to a limit.</summary>
/// <remarks>It is a mutable struct, so that a first attempt allocates nothing. Keep it in one variable.</remarks>
internal struct Backoff(TimeSpan first, TimeSpan longest)
{
    private int _doublings;

    public TimeSpan Next() => After(_doublings++);

    /// <summary>Returns a pause for a caller that counts its attempts itself.</summary>
    public readonly TimeSpan After(int doublings) =>
        doublings == 0 ? first : TimeSpan.FromTicks((long)Math.Min(Math.ScaleB(first.Ticks, doublings), longest.Ticks));

    /// <summary>Returns between half and all of a pause, so that clients which fail together retry apart.</summary>
    public static int WithJitterMs(TimeSpan pause) =>
        Random.Shared.Next((int)pause.TotalMilliseconds / 2, (int)pause.TotalMilliseconds + 1);

    public void Reset() => _doublings = 0;
}
