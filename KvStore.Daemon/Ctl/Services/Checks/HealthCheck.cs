using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Input;

namespace KvStore.Daemon.Ctl.Services.Checks;

/// <summary>Runs the check of `--check`, and logs when its result changes. One run at a time.</summary>
internal sealed class HealthCheck(string script, CtlContext context)
{
    public const string TimedOut = "the check timed out";

    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(5);

    /// <summary>A check must not speak to systemd for the program, or take its sockets.</summary>
    private static readonly string[] s_withheld =
    [
        "NOTIFY_SOCKET", "WATCHDOG_PID", "WATCHDOG_USEC",
        "LISTEN_PID", "LISTEN_PIDFDID", "LISTEN_FDS", "LISTEN_FDNAMES", ProgramSocket.Variable,
    ];

    private string? _lastFailure;

    /// <param name="effect">What a success allows.</param>
    public static Option<string?> Option(string effect) =>
        Symbols.Text("--check", "CHECK", $"{effect} while this URL answers with 2xx, or this shell command succeeds");

    /// <returns>Null without the option.</returns>
    /// <exception cref="UsageException">The check is missing or malformed.</exception>
    public static HealthCheck? Of(string? script, CtlContext context) => script?.Trim() switch
    {
        null => null,
        "" or ['-', ..] => throw new UsageException($"--check needs a URL, such as {HttpCheck.Example}, or a command"),
        var text => new HealthCheck(HttpCheck.Takes(text) ? HttpCheck.Validated(text) : script, context),
    };

    /// <returns>Null after a success. Otherwise how it has failed, without any of its output.</returns>
    public async Task<string?> RunAsync(
        IReadOnlyList<(string Name, string Value)> variables, CancellationToken cancellation)
    {
        string? failure;
        var errors = "";
        try
        {
            var environment = ChildProcess.Variables(variables, context);
            (failure, errors) = await (HttpCheck.Takes(script)
                ? HttpCheck.RunAsync(script, environment, s_timeout, cancellation)
                : RunScriptAsync(environment, cancellation));
        }
        catch (Exception cause) when (cause is IOException or UnauthorizedAccessException)
        {
            (failure, errors) = ("the check could not start", cause.Message);
        }

        if (cancellation.IsCancellationRequested || failure == _lastFailure) return failure;
        context.Warn(failure is null ? "the check has succeeded" : errors is "" ? failure : $"{failure}: {errors}");
        return _lastFailure = failure;
    }

    private async Task<(string? Failure, string Errors)> RunScriptAsync(
        List<byte[]> environment, CancellationToken cancellation)
    {
        ChildProcess.Set(environment, [.. s_withheld.Select(name => (name, (string?)null))]);
        ExemptLoopback(environment);
        var (exit, errors) =
            await BriefProcess.RunAsync(["/bin/sh", "-c", script], environment, s_timeout, cancellation);
        return (exit.IsSuccess ? null : exit.IsExpired ? TimedOut : $"the check {exit.Brief}", errors);
    }

    /// <summary>The program's proxy cannot reach the program, but curl and wget would ask it for localhost.</summary>
    private static void ExemptLoopback(List<byte[]> environment)
    {
        var proxies = environment.Select(variable => RawArguments.Decode(variable).Split('=', 2))
            .Where(pair => pair is [var name, not ""] && name.EndsWith("_proxy", StringComparison.OrdinalIgnoreCase))
            .ToLookup(pair => pair[0], pair => pair[1]);
        var exempt = proxies["no_proxy"].Concat(proxies["NO_PROXY"]).FirstOrDefault();
        if (proxies.Count == 0 || exempt == "*") return;
        exempt = $"{exempt},localhost,127.0.0.1,::1".TrimStart(',');
        ChildProcess.Set(environment, ("no_proxy", exempt), ("NO_PROXY", exempt));
    }
}
