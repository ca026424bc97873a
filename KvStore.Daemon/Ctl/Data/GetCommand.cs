using System.CommandLine;
using System.Diagnostics;
using KvStore.Daemon.Ctl.Data.Queries;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Ctl.Framework.Output;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Daemon.Undo;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Data;

/// <summary>`get KEY...`: reads values.</summary>
internal sealed class GetCommand : CtlCommand
{
    /// <summary>How many keys are read at once. Each value may have 16 MiB.</summary>
    private const int AtOnce = 32;

    private readonly Argument<string[]> _keys = Symbols.Operands("KEY", "keys to read");
    private readonly ReadModeOptions _mode = new();
    private readonly Option<string?> _default =
        Symbols.Literal("--default", "VALUE", "print this for a key that does not exist, and succeed; a failed read still fails");
    private readonly Option<bool> _raw =
        Symbols.Flag("--raw", "print the exact bytes of the values, with no escaping and no trailing newline, also on a terminal");
    private readonly KeyEncoding _keyBase64 = new("KEY is");
    private readonly Option<string?> _identity = AgeIdentity.Option();

    private readonly Option<WireRevision?> _atLeast = Symbols.Word<WireRevision?>(
        "--at-least", "REVISION", "read your write: return data no older than this revision",
        "a revision (term.index@ms.counter.nID)",
        (string word, out WireRevision? value) =>
        {
            var ok = WireRevision.TryParse(word, out var revision);
            value = revision;
            return ok;
        },
        otherwise: null);

    private readonly Option<string?> _at = Symbols.Text(
        "--at", "WHEN", "read from the key's history, at a time, an age or a revision; under {etcd} also at an etcd revision. Implies --quorum");

    public GetCommand() : base("get", "get the values of keys", "kvctl get user/42 --quorum")
    {
        Arguments.Add(_keys);
        AddOptions([.. _mode.All, _atLeast, _at, _default, _raw, _identity, _keyBase64]);
        Exclusive(_mode.All);
        foreach (Option other in (Option[])[_mode.Local, _mode.Nearest, _atLeast]) Exclusive(_at, other);
    }

    public override bool KnowsTrace => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var keys = Array.ConvertAll(parse.GetRequiredValue(_keys), key => _keyBase64.Key(parse, key));
        var atLeast = parse.GetValue(_atLeast);
        if (atLeast is not null && keys.Length > 1) throw new UsageException("--at-least works with one key only, because a revision belongs to one partition");
        var fallback = parse.GetValue(_default) is { } word ? RawArguments.ToBytes(word) : null;
        if (fallback is not null && context.Settings.Json) throw new UsageException("--default and --json cannot be used together: read the field \"found\"");
        var at = parse.GetValue(_at);
        var etcdRevision = at is null ? null : CheckHistoryRead(keys, at, context);
        var options = new ReadOptions(at is null ? _mode.Consistency(parse, context.Settings.Read) : ReadConsistency.Quorum, atLeast ?? WireRevision.None);
        var identity = AgeIdentity.Of(parse.GetValue(_identity));
        try
        {
            await using var client = await (at is null ? context.ConnectAsync() : context.ConnectToAllAsync());
            var current = new KeyReads(client, keys, options, context);
            if (at is null) await current.PlanAsync();
            var point = at is null || etcdRevision is not null ? null : await PointArgument.OfAsync(_at.Name, at, client, keys[0], context);

            // Plain output names no node. An error that does asks for the names itself.
            using var names = context.Settings.Json || context.Settings.Trace ? new NamesRequest(client) : null;
            var print = new Printer(context, options.Consistency, parse.GetValue(_raw), fallback, keys.Length > 1);
            int? code = null;
            foreach (var some in Enumerable.Range(0, keys.Length).Chunk(AtOnce))
            {
                var reads = Array.ConvertAll(some, place => at is null ? current.ReadAsync(place)
                    : point is not null ? ReadAsync(client, keys[place], point, context)
                    : ReadAsync(client, keys[place], etcdRevision!, context));
                foreach (var (place, read) in some.Zip(reads))
                {
                    var answer = await DecryptAsync(await read, identity, context);
                    var known = names is null ? NodeNames.Numbers : await names.GetAsync();
                    code = ExitCode.Combine(code, print.Print(keys[place], answer, known));
                }
            }

            return context.Interrupted.IsCancellationRequested ? ExitCode.Interrupted : code!.Value;
        }
        catch (KvException e)
        {
            var error = ReadModeOptions.Advised(CtlError.Of(e), options.Consistency);
            foreach (var key in keys) context.Fail(error, key, options.Consistency.Name());
            return ExitCode.Of(error);
        }
    }

    private static async Task<KeyAnswer> DecryptAsync(KeyAnswer answer, AgeIdentity? identity, CtlContext context)
    {
        if (identity is null || answer.Error is not null) return answer;
        if (!AgeIdentity.IsEncrypted(answer.Result.Value.Span)) return answer;
        try
        {
            var clear = await identity.DecryptAsync(answer.Result.Value, context.Interrupted);
            return answer with { Result = answer.Result with { Value = clear } };
        }
        catch (KvException e)
        {
            return KeyAnswer.Of(e);
        }
    }

    private static async Task<KeyAnswer> ReadAsync(KvClient client, byte[] key, PastRevision at, CtlContext context)
    {
        var start = Stopwatch.GetTimestamp();
        try
        {
            var (record, revision) = await EtcdHistory.ReadAtAsync(client, key, at, context.Interrupted);
            var result = new ReadResult
            {
                Found = record is not null,
                Value = record?.Value,
                Revision = record?.Revision ?? WireRevision.None,
                Lease = record?.Lease ?? 0,
                Achieved = ReadConsistency.Quorum,
                FromPrimary = true,
                StalenessMs = 0,
            };
            return new KeyAnswer(result, null, (long)Stopwatch.GetElapsedTime(start).TotalMicroseconds, null, revision);
        }
        catch (KvException e)
        {
            return KeyAnswer.Of(e);
        }
    }

    private static async Task<KeyAnswer> ReadAsync(KvClient client, byte[] key, HistoryPoint at, CtlContext context)
    {
        var start = Stopwatch.GetTimestamp();
        try
        {
            var result = await PastRead.GetAsync(client, key, at, context.Interrupted);
            return new KeyAnswer(result, null, (long)Stopwatch.GetElapsedTime(start).TotalMicroseconds, null);
        }
        catch (KvException e)
        {
            return KeyAnswer.Of(e);
        }
    }

    /// <summary>Returns the place in the etcd history, or null if the keys are read from their own histories.</summary>
    private PastRevision? CheckHistoryRead(byte[][] keys, string at, CtlContext context)
    {
        if (context.Settings.Trace) throw new UsageException($"{_at.Name} and --trace cannot be used together");
        var outside = Array.Find(keys, key => !EtcdKeys.Contains(key));
        if (PastRevision.IsRevision(at, out var revision) && outside is null) return revision;
        if (revision is { IsLogIndex: false } && outside is not null) throw PastRevision.OutsideHistory(_at.Name, outside);
        if (revision is { IsLogIndex: false }) throw new UsageException($"{_at.Name}: '{at}' is not an etcd revision, which is at least 1");
        PointArgument.Check(_at.Name, at, takesRevision: true, context);
        return null;
    }

    /// <param name="fallback">The value of --default, or null.</param>
    private sealed class Printer(CtlContext context, ReadConsistency requested, bool raw, byte[]? fallback, bool isList)
    {
        public int Print(byte[] key, in KeyAnswer answer, NodeNames names)
        {
            if (answer.Error is { } error)
                return context.Fail(ReadModeOptions.Advised(error, requested), key, requested.Name(), names);
            var result = answer.Result;
            if (context.Settings.Json)
            {
                var document = ReadDocument.Json(key, result, requested, names, answer.ElapsedUs).Trace(answer.Steps, names);
                context.Print(answer.EtcdRevision is { } revision ? document.EtcdRevision(revision) : document);
                return result.Found ? ExitCode.Done : ExitCode.NotFound;
            }

            if (ReadModeOptions.Warning(requested, result.Achieved, result.StalenessMs) is { } warning)
                context.Say($"kvctl: {KeyText.Display(key)}: {warning}");
            var hasValue = result.Found || fallback is not null;
            if (hasValue)
            {
                var value = result.Found ? result.Value.Span : fallback;
                if (raw) context.Print(value);
                else ValueOutput.Print(value, isList, context);
            }
            else
            {
                context.Say($"kvctl: {KeyText.Display(key)}: not found");
            }

            RequestTrace.Say(answer.Steps, names, answer.ElapsedUs, context);
            return hasValue ? ExitCode.Done : ExitCode.NotFound;
        }
    }
}
