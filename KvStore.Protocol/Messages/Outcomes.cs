namespace KvStore.Protocol.Messages;

/// <summary>What is known of the effect of a request that may be sent several times, by a client or by the nodes among themselves.</summary>
internal static class Outcomes
{
    /// <summary>Returns the outcome before the first attempt.</summary>
    public static Outcome AtFirst(bool hasEffect) => hasEffect ? Outcome.NotApplied : Outcome.None;

    /// <summary>Returns the outcome after one more failed attempt.</summary>
    /// <param name="earlier">What was known before.</param>
    /// <param name="told">What is known of this attempt alone.</param>
    /// <param name="isVerdict">
    /// Whether the log has decided about the request's idempotency id, which all attempts have (<see cref="KvErrorNames.IsVerdict"/>). Any other refusal says
    /// nothing of earlier attempts.
    /// </param>
    public static Outcome After(this Outcome earlier, Outcome told, bool isVerdict = false)
    {
        if (earlier == Outcome.None) return Outcome.None;
        return told == Outcome.NotApplied && (earlier == Outcome.NotApplied || isVerdict) ? Outcome.NotApplied : Outcome.Unknown;
    }
}
