using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Shared.Live;

/// <summary>Shows the cluster every second: on a terminal in place, until the user types q; elsewhere one text or document after the other.</summary>
/// <param name="json">The document of a moment.</param>
/// <param name="text">Formats a sample as text, with colours if the second argument is true.</param>
internal sealed class LiveView<T>(CtlContext context, Func<T, DocumentWriter> json, Func<T, bool, string> text)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(1);

    public async Task<int> RunAsync(Func<CancellationToken, Task<T>> ask)
    {
        using var screen = context.Streams.OutIsTerminal && !context.Settings.Json ? new LiveScreen(context) : null;
        using var end = CancellationTokenSource.CreateLinkedTokenSource(context.Interrupted, screen?.Quit ?? default);
        try
        {
            while (true)
            {
                var next = Task.Delay(s_interval, end.Token);
                await ShowAsync(ask, screen, end.Token);
                await next;
            }
        }
        catch (Exception e) when (end.IsCancellationRequested && e is OperationCanceledException or KvException { Code: KvError.Cancelled })
        {
            return context.Interrupted.IsCancellationRequested ? ExitCode.Interrupted : ExitCode.Done;
        }
    }

    private async Task ShowAsync(Func<CancellationToken, Task<T>> ask, LiveScreen? screen, CancellationToken end)
    {
        try
        {
            var cluster = await ask(end);
            if (screen is not null) screen.Show(text(cluster, !context.Settings.NoColor));
            else if (context.Settings.Json) context.Print(json(cluster));
            else context.Print(text(cluster, false) + "\n");
        }
        catch (KvException e) when (e.Code != KvError.Cancelled)
        {
            if (screen is not null) screen.Show(CtlError.Text(null, CtlError.Of(e), context.Names));
            else context.Fail(CtlError.Of(e));
        }

        context.Flush();
    }
}
