namespace KvStore.Protocol.Links;

/// <summary>The precedence of a link over the others that take turns with it on one thread.</summary>
internal enum LinkPriority
{
    Normal,

    /// <summary>The thread reads more of it in one turn, and does not queue it behind the normal links.</summary>
    High,

    /// <summary>As <see cref="High"/>, and the thread also reads it between the turns of other links.</summary>
    Urgent,
}
