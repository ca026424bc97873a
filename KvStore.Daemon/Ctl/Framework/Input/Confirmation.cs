using KvStore.Daemon.Input;

namespace KvStore.Daemon.Ctl.Framework.Input;

/// <summary>
/// The question before a change that may not be what the user meant. Scripts have terminals, too. So a command line
/// that a release ran without a question only warns, unless its result would be wrong. The manual lists all questions.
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

    /// <summary>Warns of a doubt, if there is one, and asks on a terminal.</summary>
    /// <param name="asks">False after --yes, and in a dry run.</param>
    public static Task WarnAsync(CtlContext context, string? doubt, bool asks)
    {
        context.Warn(doubt);
        return doubt is not null && asks ? AskAsync(context, "Continue?") : Task.CompletedTask;
    }
}
