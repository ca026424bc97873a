using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Ctl.Services.Checks;
using KvStore.Daemon.Input;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Services;

/// <summary>`register KEY VALUE... -- CMD`: records that exist while a command runs.</summary>
internal sealed class RegisterCommand : CtlCommand
{
    /// <summary>How long a load balancer gets to drop the program, after the deletion of its records.</summary>
    private static readonly TimeSpan s_drainTime = TimeSpan.FromSeconds(2);

    /// <summary>In an outage, a stop waits only this long for that deletion.</summary>
    private static readonly TimeSpan s_deletionLimit = TimeSpan.FromSeconds(3);

    private readonly Argument<string[]> _pairs = Symbols.Operands("KEY VALUE", "the records; each value is taken literally");
    private readonly Option<TimeSpan> _ttl = LeaseOptions.Ttl("the records outlive");
    private readonly Option<string?> _check = HealthCheck.Option("keep the records only");
    private readonly KeyEncoding _keyBase64 = new("each KEY is");
    private readonly Option<bool> _valueBase64 = Symbols.Flag("--value-base64", "each VALUE is base64-encoded");

    public RegisterCommand() : base("register", "keep records while a command runs", "kvctl register web/host1 10.0.0.7:8080 -- /usr/bin/web")
    {
        Arguments.Add(_pairs);
        AddOptions(_ttl, _check, _keyBase64, _valueBase64);
    }

    /// <summary>Returns how much longer a command needs to stop because it has a `kvctl register` in it.</summary>
    public static TimeSpan DelayOf(ChildCommand command) =>
        command.Words.SkipWhile(word => Path.GetFileName(word) != "kvctl").Contains("register")
            ? s_deletionLimit + s_drainTime
            : TimeSpan.Zero;

    public override string ChildUsage => ChildCommand.Usage;

    public override string Details =>
        "CMD starts even if the cluster is down, and is stopped only if the token becomes invalid. "
        + "kvctl writes each record whenever its key is absent, and overwrites nothing. "
        + "--check runs every 2s, and three failures in a row delete the records. "
        + "At a stop, kvctl deletes them 2s before it signals CMD. The exit status is that of CMD.";

    public override bool IsService => true;

    public override bool WritesArguments => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var records = Records(parse);
        var command = context.Settings.Child ?? throw new UsageException("'register' needs -- CMD: the command whose lifetime the records share");
        Registration Create() => new(context, records, parse.GetValue(_ttl));
        var (exit, refusal) = HealthCheck.Of(parse.GetValue(_check), context) is { } check
            ? await RunCheckedAsync(command, new CheckedRegistration(check, Create, context), context)
            : await RunAsync(command, Create(), context);
        return refusal is null ? exit.OwnCode : throw refusal.As(Outcome.None);
    }

    private static async Task<(ChildExit, KvException? Refusal)> RunAsync(
        ChildCommand command, Registration registration, CtlContext context)
    {
        await using (registration)
        {
            await registration.StartAsync(context.Interrupted);
            var options = new ChildOptions
            {
                Stop = registration.Refused,
                StopTimeout = ChildOptions.UsualStopTimeout,
                BeforeStop = () => DrainAsync(registration.WithdrawAsync()),
                OnEnded = () => _ = registration.WithdrawAsync(),
            };
            return (await ChildProcess.RunAsync(command, options, context), registration.Refusal);
        }
    }

    private static async Task DrainAsync(Task deletion)
    {
        await deletion.WaitAsync(s_deletionLimit).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Task.Delay(s_drainTime);
    }

    private static async Task<(ChildExit, KvException? Refusal)> RunCheckedAsync(
        ChildCommand command, CheckedRegistration registration, CtlContext context)
    {
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(context.Interrupted);
        using var refused = new CancellationTokenSource();
        var keeping = Task.FromResult<KvException?>(null);
        var options = new ChildOptions
        {
            Stop = refused.Token,
            StopTimeout = ChildOptions.UsualStopTimeout,
            OnStarted = () => keeping = Task.Run(KeepAsync),
            BeforeStop = () => registration.WasListed ? DrainAsync(keeping) : Task.CompletedTask,
            OnEnded = () => _ = ended.CancelAsync(),
        };
        var running = ChildProcess.RunAsync(command, options, context);
        await ((Task)running).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await ended.CancelAsync();
        var refusal = await keeping;
        return (await running, refusal);

        async Task<KvException?> KeepAsync()
        {
            var refusal = await registration.RunAsync(ended.Token);
            if (refusal is not null) await refused.CancelAsync();
            return refusal;
        }
    }

    private WriteOperation[] Records(ParseResult parse)
    {
        var words = parse.GetRequiredValue(_pairs);
        if (words.Length % 2 != 0) throw new UsageException($"'{words[^1]}' has no VALUE: give pairs of KEY and VALUE, then -- and the command");
        if (words.Chunk(2).CountBy(pair => pair[0]).FirstOrDefault(key => key.Value > 1).Key is { } twice)
            throw new UsageException($"'{twice}' is listed twice");
        return [.. words.Chunk(2).Select(pair => new WriteOperation(
            WriteKind.Put, _keyBase64.Key(parse, pair[0]), ValueSource.Literal(pair[1], parse.GetValue(_valueBase64))))];
    }
}
