using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Client;

/// <summary>
/// Decides whether a failed attempt is retried. A write without an idempotency id is retried only if it certainly had no effect: no byte of the attempt left
/// this process, the server refused it, or the server said Goodbye without answering it. Every other request is safe to retry.
/// </summary>
/// <param name="hasEffect">Whether the request may have an effect.</param>
/// <param name="isRepeatable">See <see cref="IRequestBody.IsRepeatable"/>.</param>
internal struct RetryPolicy(bool hasEffect, bool isRepeatable = false)
{
    // A node that sees no quorum may be the one that is cut off, so two others are tried before the request fails.
    public const int SecondOpinions = 2;
    private const int FirstPauseMs = 4;
    private const int LongestPauseMs = 200;

    // A queue does not drain within the shortest pauses, and each refusal costs the node CPU time.
    private const int FirstPauseUnderOverloadMs = 32;

    // An attempt that has no time left turns what was definitely not applied into something unknown.
    private const int ShortestAttemptMs = 50;

    // An admitted write may wait this long for a saturated disk.
    private const int ShortestAttemptUnderOverloadMs = 2_000;

    private long? _reservedMs;
    private Backoff _backoff = new(TimeSpan.FromMilliseconds(FirstPauseMs), TimeSpan.FromMilliseconds(LongestPauseMs));
    private int _opinions;

    public int Attempts { get; private set; }

    /// <summary>What is known of the effect of all attempts that <see cref="MayRetry"/> has seen.</summary>
    public Outcome Outcome { get; private set; } = Outcomes.AtFirst(hasEffect);

    /// <summary>Decides about one failed attempt.</summary>
    /// <param name="pauseMs">How long to wait before the next one.</param>
    public bool MayRetry<T>(in Reply<T> reply, out int pauseMs)
    {
        Attempts++;
        pauseMs = 0;
        Outcome = OutcomeOf(reply);
        if ((Outcome == Outcome.Unknown && !isRepeatable) || !MayPass(reply)) return false;
        pauseMs = NextPauseMs(reply.Error?.Code == KvError.Overloaded);
        return true;
    }

    /// <summary>
    /// Whether an attempt after the pause could end before the deadline. Under overload, a write may still use half of the
    /// time that its first refusal has left.
    /// </summary>
    public bool HasTimeAfter(int pauseMs, long remainingMs, bool isOverloaded)
    {
        var neededMs = isOverloaded && Outcome == Outcome.NotApplied
            ? _reservedMs ??= Math.Clamp(remainingMs / 2, ShortestAttemptMs, ShortestAttemptUnderOverloadMs)
            : ShortestAttemptMs;
        return remainingMs >= pauseMs + neededMs;
    }

    /// <summary>What is known of the effect after an attempt that is not followed by another.</summary>
    public readonly Outcome OutcomeOf<T>(in Reply<T> last) => last.Error is { } error
        ? Outcome.After(error.Outcome, isRepeatable && error.Code.IsVerdict())
        : Outcome.After(last.Sent ? Outcome.Unknown : Outcome.NotApplied);

    /// <summary>Whether a failure may be transient: another node, or a later attempt, may succeed.</summary>
    private bool MayPass<T>(in Reply<T> reply)
    {
        // A node that is overloaded or stopping refuses the handshake already. One that has been down does not know new tokens yet.
        if (reply.Error is not { } error)
            return reply.Failure is KvError.Unreachable or KvError.ConnectionLost or KvError.Overloaded or KvError.ShuttingDown
                || (reply.Failure is KvError.Unauthorized or KvError.Unavailable && _opinions++ < SecondOpinions);
        if (error.Code is KvError.NotLeader or KvError.ShuttingDown or KvError.Starting or KvError.Overloaded) return true;
        return error.Code is KvError.Unavailable or KvError.NoQuorum && (error.Retryable || error.Outcome == Outcome.Unknown) && _opinions++ < SecondOpinions;
    }

    /// <summary>Returns the next pause of an exponential backoff with jitter.</summary>
    public int NextPauseMs(bool isOverloaded)
    {
        var pause = _backoff.Next();
        while (isOverloaded && pause.TotalMilliseconds < FirstPauseUnderOverloadMs) pause = _backoff.Next();
        return Backoff.WithJitterMs(pause);
    }
}
