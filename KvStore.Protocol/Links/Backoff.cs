namespace KvStore.Protocol.Links;

/// <summary>The pauses between repeated attempts. Each is twice the previous one, up to a limit.</summary>
/// <remarks>It is a mutable struct, so that a first attempt allocates nothing. Keep it in one variable.</remarks>
internal struct Backoff(TimeSpan first, TimeSpan longest)
{
    private TimeSpan? _next;

    public TimeSpan Next()
    {
        var pause = _next ?? first;
        _next = pause * 2 < longest ? pause * 2 : longest;
        return pause;
    }

    /// <summary>Returns between half and all of a pause, so that clients which fail together retry apart.</summary>
    public static int WithJitterMs(TimeSpan pause) =>
        Random.Shared.Next((int)pause.TotalMilliseconds / 2, (int)pause.TotalMilliseconds + 1);

    public void Reset() => _next = null;
}
