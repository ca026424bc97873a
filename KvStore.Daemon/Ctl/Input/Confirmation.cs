using KvStore.Daemon.Input;

namespace KvStore.Daemon.Ctl.Input;

/// <summary>The question before a change whose target an empty shell variable may have chosen.</summary>
internal static class Confirmation
{
    public static bool CanAsk(CtlContext context) => context.Streams is { InIsTerminal: true, ErrorIsTerminal: true };

    /// <summary>Asks only on a terminal, so that scripts go on.</summary>
    /// <exception cref="UsageException">The answer is not yes.</exception>
    public static async Task AskAsync(CtlContext context, string question)
    {
        if (!CanAsk(context)) return;
        context.Say($"{question} [y/N]");
        using var input = new ShortInput(context, "an answer");
        if ((await input.NextLineAsync())?.Trim().ToLowerInvariant() is not ("y" or "yes"))
            throw new UsageException("the answer is not yes; nothing was changed");
    }

    /// <summary>Asks if a variable that names the cluster is empty.</summary>
    public static Task AskAfterFallbackAsync(CtlContext context, string action) =>
        context.Settings.EmptyVariable is null ? Task.CompletedTask : AskAsync(context, $"{action} in that cluster?");
}
