using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Ctl.Services.Turns;
using KvStore.Daemon.Input;
using KvStore.Daemon.Notation;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Services.Watching;

/// <summary>`watch PREFIX [-- CMD]`: prints records and their changes, or runs a command after changes.</summary>
internal sealed class WatchCommand : CtlCommand
{
    private static readonly WatchOptions s_usual = new();

    private readonly Argument<string> _prefix = Symbols.Operand("PREFIX", "watch the keys with this prefix; '' means all keys");
    private readonly Option<bool> _key = Symbols.Flag("--key", "watch only the key that equals PREFIX");
    private readonly Option<bool> _keysOnly = Symbols.Flag("--keys-only", "leave out the values; CMD reads them as empty");
    private readonly KeyEncoding _keyBase64 = new("PREFIX is");
    private readonly Option<TimeSpan?> _settle = RecordWatcher.SettleOption("run CMD");
    private readonly Option<string?> _rolling = Symbols.Text(
        "--rolling", "KEY", "after a change, run CMD in one instance at a time; this key records whose turn it is");
    private readonly Option<PastRevision?> _from =
        PastRevision.Option("--from", "print every change from this revision on (inclusive) instead of the current records, and never skip one");

    private readonly Option<long> _maxMemory = Symbols.Word(
        "--max-memory", "SIZE", $"fail if the watched records need more memory than this (default: {SizeText.Format(s_usual.MaxBytes)})",
        "a size such as 512MiB or 2GiB", (string word, out long value) => SizeText.TryParse(word, out value) && value > 0, s_usual.MaxBytes);

    public WatchCommand() : base("watch", "print changes of keys, or run a command after them", "kvctl watch web/")
    {
        Arguments.Add(_prefix);
        AddOptions(_key, _keysOnly, _from, _settle, _rolling, _maxMemory, _keyBase64);
        Exclusive(_from, _settle);
        Exclusive(_from, _maxMemory);
    }

    public override string Details =>
        "Without CMD, it prints a put for each record, then 'synced', then each later put and delete. "
        + "While it cannot follow the cluster it says 'stale', and it catches up by itself. "
        + "CMD runs at the start and after changes, and gets all records on standard input, as 'export' prints them. "
        + "Runs never overlap, and a failed run is repeated.";

    public override string ChildUsage => $"[{ChildCommand.Usage}]";

    public override bool IsService => true;

    public override bool FindsProgramItself => true;

    public override RequestError ErrorOf(KvException failure) => failure is { Code: KvError.TooLarge, Advice.Length: > 0 }
        ? CtlError.Of(failure) with { Advice = $"watch a longer prefix, use {_keysOnly.Name}, or raise {_maxMemory.Name}" }
        : CtlError.Of(failure);

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var (word, isBase64) = (parse.GetRequiredValue(_prefix), parse.GetValue(_keyBase64));
        var options = new WatchOptions { IsKey = parse.GetValue(_key), KeysOnly = parse.GetValue(_keysOnly), MaxBytes = parse.GetValue(_maxMemory) };
        var prefix = options.IsKey ? ValueSource.Key(word, isBase64) : ValueSource.Text(word, isBase64);
        var settle = parse.GetValue(_settle);
        if (context.Settings.Child is null && settle is not null) throw new UsageException("--settle delays a command: give one after --");
        var source = new ServiceSource(prefix, options.IsKey);
        var turnKey = RollingOption.KeyOf(parse.GetValue(_rolling), [source]);
        if (context.Settings.Child is null && turnKey is not null)
            throw new UsageException("--rolling needs a command to run in turns: give one after --");
        if (!options.IsKey && prefix is [.., (byte)'*'] && !context.Settings.Json)
            context.Say("kvctl: prefixes take no wildcards; this watches only keys that contain the *");

        if (parse.GetValue(_from) is { } from)
        {
            if (context.Settings.Child is not null)
                throw new UsageException("--from prints changes, but a command reads the current records: pipe the output into the command instead");
            await new EventPrinter(withValues: !options.KeysOnly, context).RunAsync(HistoryOf(prefix, options.IsKey), from);
            return ExitCode.Done;
        }

        if (context.Settings.Child is not { } command)
        {
            await new EventPrinter(withValues: !options.KeysOnly, context).RunAsync(prefix, options);
            return ExitCode.Done;
        }

        return await ReportedRun.RunAsync([source], context, async run =>
        {
            var found = command.Checked(context.Streams.Environment);
            using var status = new ServiceStatus(context);
            await using var watch = new WatcherGroup(
                [new RecordWatcher(prefix, options, settle, status, run.Client, context)], context.Interrupted);
            using var wakeup = new Wakeup();
            await using var turn =
                turnKey is null ? null : new TurnKeeper(turnKey, run, watch, TimeSpan.Zero, wakeup.Set, context);
            await new ChangeRunner(found, watch, turn, wakeup, run.Reporter, context).RunAsync();
            return ExitCode.Done;
        });
    }

    private KeyRange HistoryOf(byte[] prefix, bool isKey)
    {
        if (isKey ? !EtcdKeys.Contains(prefix) : !prefix.AsSpan().StartsWith(EtcdKeys.Prefix)) throw PastRevision.OutsideHistory(_from.Name, prefix);
        Require.Key(prefix, Outcome.None);
        return isKey ? KeyRange.OfKey(prefix) : KeyRange.OfPrefix(prefix);
    }
}
