using KvStore.Daemon.Input;

namespace KvStore.Daemon.Ctl.Framework.Input;

/// <summary>
/// The question before a deletion. Scripts have terminals, too, so no command gets a new question: a
/// <see cref="Doubt"/> is refused instead. The manual lists all questions.
/// </summary>
internal static class Confirmation
{
    public static bool CanAsk(CtlContext context) => context.Streams is { InIsTerminal: true, ErrorIsTerminal: true };

    /// <summary>Asks only on a terminal.</summary>
    /// <exception cref="UsageException">The answer is not yes.</exception>
    public static async Task AskAsync(CtlContext context, string question)
    {
        if (!CanAsk(context)) return;
        context.Say($"{question} [y/N]");
        using var input = new ShortInput(context, "an answer");
        if ((await input.NextLineAsync())?.Trim().ToLowerInvariant() is not ("y" or "yes"))
            throw new UsageException("the answer is not yes; nothing was changed");
    }
}
