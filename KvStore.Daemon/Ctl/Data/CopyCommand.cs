using System.CommandLine;
using KvStore.Daemon.Ctl.Data.Input;
using KvStore.Daemon.Ctl.Data.Queries;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Client.Listing;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Data;

/// <summary>`copy FROM TO`: copies the records under one prefix to another.</summary>
internal sealed class CopyCommand : CtlCommand
{
    private const int MaxBytes = 64 << 20;
    private const string TooLargeAdvice = "copy one folder at a time: 'kvctl du' shows their sizes";

    private readonly Argument<string> _from = Symbols.Name("FROM", "prefix of the keys to copy");
    private readonly Argument<string> _to = Symbols.Name("TO", "prefix that replaces FROM in each key");
    private readonly Option<bool> _overwrite = Symbols.Flag("--overwrite", "replace records under TO that differ");
    private readonly Option<bool> _ifAbsent = Symbols.Flag("--if-absent", "skip keys that already exist under TO");
    private readonly Option<string[]> _only =
        Symbols.Repeated("--only", "NAME", "copy only this key, named without FROM");
    private readonly PlanOptions _plan = new();

    public CopyCommand() : base("copy", "copy the keys under a prefix to another", "kvctl copy shop/ '{shop}/' --plan")
    {
        Arguments.Add(_from);
        Arguments.Add(_to);
        AddOptions(_only, _overwrite, _ifAbsent, _plan.Plan, _plan.Diff, _plan.ShowSecrets, _plan.Yes);
        Exclusive(_overwrite, _ifAbsent);
    }

    public override string Details =>
        $"It copies up to {MaxBytes >> 20} MiB, keeps expiry times, leaves out records with a lease, and deletes nothing. "
        + "To move keys, stop their writers, copy them, and run 'kvctl delete --prefix'.";

    public override WriteOrigin OriginOf(ParseResult parse) => WriteOrigin.Manual("");

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var from = PrefixOf(parse.GetRequiredValue(_from));
        var to = PrefixOf(parse.GetRequiredValue(_to));
        List<ReadOnlyMemory<byte>> named = [.. parse.GetValue(_only)!.Distinct().Select(name => KeyOf(from, name))];
        var isPlan = parse.GetValue(_plan.Plan);
        Doubt.Collect(KeyPrefix.EmptyPartOf(to), context);

        context.RetryBriefly();
        await using var client = await context.ConnectAsync();
        await ClusterSurvey.AwaitMergesAsync(client, context);
        var memory = new ListingMemory(MomentScan.MaxBytes)
        {
            Advice = $"a copy has at most {MaxBytes >> 20} MiB, so {TooLargeAdvice}",
        };
        var reader = context.AtOneMoment(client, memory, retries: true);
        var source = named.Count > 0 ? ReadAsync(reader, named, from, context) : ScanAsync(reader, from, context);
        var wanted = await LoadAsync(source, from, to, context);
        RefuseOverlap(wanted, from, to);

        // The plan masks a value by its new key, which may no longer suggest a secret.
        var detail = _plan.DetailOf(parse, context);
        var plan = new KeyPlan(detail == PlanDetail.MaskedValues && SecretKeys.Matches(from) ? PlanDetail.Keys : detail);
        await plan.ReadAsync(client, wanted.Select(put => put.Key), context);
        var replaces = !parse.GetValue(_ifAbsent);
        List<WriteOperation> writes = [.. wanted.Select(put => plan.Want(put, replaces)).OfType<WriteOperation>()];
        if (plan.Counts.Replaced > 0 && !parse.GetValue(_overwrite)) throw Occupied(plan);
        await EncryptedKey.CheckAsync(client, writes, WriteMode.Strong, context);
        return await new PlanRun(client, plan, to, context) { IsPlan = isPlan }.RunAsync(writes);
    }

    private static byte[] PrefixOf(string word)
    {
        var prefix = RawArguments.ToBytes(word);
        if (!EtcdKeys.Prefix.SequenceEqual(prefix)) KeyPrefix.RequireSeparator(prefix);
        return prefix;
    }

    private static byte[] KeyOf(byte[] from, string name) => name is ""
        ? throw new UsageException("the NAME of --only is empty. Is a variable unset?")
        : [.. from, .. RawArguments.ToBytes(name)];

    private static IAsyncEnumerable<ScanRecord> ScanAsync(MomentScan reader, byte[] from, CtlContext context)
    {
        var scan = new ScanRequest { Consistency = ReadConsistency.Quorum, Prefix = from, LimitRecords = Limits.ScanRecords };
        return reader.PagesAsync(scan, context.Interrupted).SelectMany(page => page.Records);
    }

    /// <summary>Reads the keys of --only. None may be left out, because the user has asked for each.</summary>
    private static async IAsyncEnumerable<ScanRecord> ReadAsync(
        MomentScan reader, List<ReadOnlyMemory<byte>> keys, byte[] from, CtlContext context)
    {
        foreach (var key in keys)
            if (RequestFault.OfKey(key.Span) is { } fault)
                throw new KvException(fault.Code, fault.Message, Outcome.NotApplied);
        var found = await reader.ListAsync(keys.ConvertAll(MomentListing.RangeOf), context.Interrupted);
        foreach (var (key, records) in keys.Zip(found))
        {
            var shown = EscapedText.Shortened(KeyText.Display(key.Span));
            if (records.ToArray() is not [var record])
                throw Refusal(
                    KvError.NotFound, $"the key '{shown}' does not exist, so nothing was copied",
                    $"each --only takes the exact name of one key, without '{KeyText.Display(from)}'");
            if (record.Lease != 0)
                throw Refusal(
                    KvError.ConditionFailed, $"the key '{shown}' has a lease, so nothing was copied",
                    "it belongs to a running program: leave it out");
            yield return record;
        }
    }

    /// <summary>Returns the records of the source, with their new keys.</summary>
    private static async Task<IReadOnlyCollection<WriteOperation>> LoadAsync(
        IAsyncEnumerable<ScanRecord> source, byte[] from, byte[] to, CtlContext context)
    {
        var wanted = new WantedRecords(MaxBytes);
        var leased = 0L;
        try
        {
            await foreach (var record in source)
            {
                if (record.Lease != 0) leased++;
                else if (!TurnKey.Contains(record.Key.Span))
                    wanted.Add(PutOf(record, [.. to, .. record.Key.Span[from.Length..]]));
            }
        }
        catch (FormatException tooLarge)
        {
            throw Refusal(KvError.TooLarge, tooLarge.Message, TooLargeAdvice);
        }

        if (leased > 0) context.Say($"kvctl: records that are left out for their lease: {HumanText.Count(leased)}");
        if (leased > 0 || wanted.Puts.Count > 0) return wanted.Puts;
        throw Refusal(KvError.NotFound, $"no key begins with '{KeyText.Display(from)}'", "'kvctl du' lists the prefixes");
    }

    /// <summary>One prefix may begin with the other, as long as the copy changes no key of its source.</summary>
    private static void RefuseOverlap(IReadOnlyCollection<WriteOperation> wanted, byte[] from, byte[] to)
    {
        var names = wanted.Select(put => put.Key[to.Length..]).ToHashSet(KeyComparer.Instance);
        var shared = wanted.Select(put => put.Key)
            .FirstOrDefault(key => key.Span.StartsWith(from) && names.Contains(key[from.Length..]));
        if (shared.IsEmpty) return;
        throw new UsageException(
            $"FROM and TO overlap: the copy would replace '{KeyText.Display(shared.Span)}', which it also copies. "
            + "Choose another TO, or undo an earlier copy first");
    }

    private static WriteOperation PutOf(in ScanRecord record, byte[] key)
    {
        if (key.Length <= Limits.KeyBytes)
            return new WriteOperation(WriteKind.Put, key, record.Value) { ExpiresAtMs = record.ExpiresAtMs ?? 0 };
        throw Refusal(
            KvError.TooLarge,
            $"the key '{EscapedText.Shortened(KeyText.Display(key))}' would have more than {Limits.KeyBytes} bytes",
            "choose a shorter prefix");
    }

    private static KvException Occupied(KeyPlan plan)
    {
        var first = plan.Keys.First(key => plan.ConditionOf(key.Span)?.Kind != ConditionKind.IfAbsent);
        var more = plan.Counts.Replaced > 1 ? $" and {HumanText.Count(plan.Counts.Replaced - 1)} more" : "";
        return Refusal(
            KvError.ConditionFailed,
            $"the copy would replace '{KeyText.Display(first.Span)}'{more}, so nothing was copied",
            "--overwrite allows that, and with --plan it lists the changes. "
            + "--if-absent keeps those keys, and --only chooses keys");
    }

    private static KvException Refusal(KvError code, string message, string advice) =>
        new(code, message, Outcome.NotApplied) { Advice = advice };
}
