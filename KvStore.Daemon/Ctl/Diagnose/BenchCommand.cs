using System.CommandLine;
using System.Globalization;
using KvStore.Daemon.Ctl.Diagnose.Documents;
using KvStore.Daemon.Ctl.Diagnose.Load;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Input;
using KvStore.Daemon.Notation;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Diagnose;

/// <summary>`bench`: generates load, and reports throughput and latency.</summary>
internal sealed class BenchCommand : CtlCommand
{
    private const int MaxKeys = 10_000_000;
    private const int MaxLoops = 10_000;
    private const int MaxConnections = 1000;
    private static readonly TimeSpan s_defaultDuration = TimeSpan.FromSeconds(10);

    private readonly Option<long?> _clients = Symbols.Number("--clients", "N", "number of clients (default 16)", 1, MaxLoops);
    private readonly Option<long?> _depth = Symbols.Number("--depth", "D", "requests in flight per client (default 1)", 1, 1000);
    private readonly Option<long?> _connections = Symbols.Number(
        "--connections", "N", "connections per node, shared by the clients (default 1)", 1, MaxConnections);

    private readonly Option<long?> _rate = Symbols.Number(
        "--rate", "N", "open-loop load: start N operations per second, and measure latency from each scheduled start", 1, 10_000_000);

    private readonly Option<long?> _ops = Symbols.Number("--ops", "N", "stop after N operations", 1, long.MaxValue);
    private readonly Option<TimeSpan?> _duration = Symbols.Duration("--duration", "stop after this time (default 10s)");

    private readonly Option<OperationMix> _mix = Symbols.Word<OperationMix>(
        "--mix", "get=W,put=W", "relative weights of the operations (default get=95,put=5)", "weights such as get=95,put=5", OperationMix.TryParse,
        new OperationMix(95, 5));

    private readonly Option<long?> _keys = Symbols.Number("--keys", "N", "number of distinct keys (default 100000)", 1, MaxKeys);

    private readonly Option<int?> _valueSize = Symbols.Word<int?>(
        "--value-size", "B", "value size in bytes (default 256)", $"a size from 0 to {Limits.ValueBytes} such as 256 or 4KiB",
        (string word, out int? value) =>
        {
            var ok = SizeText.TryParse(word, out var size) && size <= Limits.ValueBytes;
            value = ok ? (int)size : null;
            return ok;
        },
        otherwise: null);

    private readonly Option<double> _zipf = Symbols.Word<double>(
        "--zipf", "S", "Zipf exponent of the key distribution; 0 is uniform (default 0)", "a number from 0 to 5",
        (string word, out double value) =>
            double.TryParse(word, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out value) && value <= 5,
        otherwise: 0);

    private readonly Option<bool> _noFill = Symbols.Flag("--no-fill", "do not preload the keys; gets may then miss");
    private readonly WriteModeOptions _write = new();
    private readonly ReadModeOptions _read = new();

    public BenchCommand() : base("bench", "benchmark throughput and latency", "kvctl bench --clients 64 --mix put=1 --duration 10s")
    {
        foreach (Option option in (Option[])[
            _clients, _depth, _connections, _rate, _ops, _duration, _mix, _keys, _valueSize, _write.Strong, _write.Fast, .. _read.All, _zipf, _noFill])
            Options.Add(option);
        Exclusive(_ops, _duration);
        Exclusive(_write.Strong, _write.Fast);
        Exclusive(_read.All);
    }

    public override bool NeedsThroughput => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var plan = Plan(parse, context);
        if (plan.Loops > MaxLoops) throw new UsageException($"--clients times --depth is at most {MaxLoops}");
        if (plan.Connections > plan.Loops) throw new UsageException("--connections is at most --clients times --depth: more connections would be idle");
        await using var clients = new Clients();
        await clients.ConnectAsync(plan.Connections, context);
        var run = new LoadRun(clients.All, plan, context.Interrupted);
        int code;
        bool isClean;
        try
        {
            code = await MeasureAsync(run, plan, plan.Mix.Gets > 0 && !parse.GetValue(_noFill), context);
        }
        finally
        {
            isClean = await TryCleanUpAsync(run, context);
        }

        return isClean || code != ExitCode.Done ? code : ExitCode.Partial;
    }

    private static async Task<bool> TryCleanUpAsync(LoadRun run, CtlContext context)
    {
        try
        {
            await run.CleanUpAsync();
            return true;
        }
        catch (KvException failure)
        {
            context.Warn($"cannot delete the keys of this run: {failure.Message}. Run 'kvctl delete --prefix bench-'");
            return false;
        }
    }

    private static async Task<int> MeasureAsync(LoadRun run, LoadPlan plan, bool fills, CtlContext context)
    {
        using var progress = new LoadProgress(run, context.Streams);
        if (fills)
        {
            context.Say($"preloading {HumanText.Count(plan.Keys)} keys of {plan.ValueSize} bytes (--no-fill skips this)");
            await run.FillAsync();
        }

        var result = await run.MeasureAsync();
        progress.Dispose();
        context.Print(BenchDocument.Json(result), BenchDocument.Text(result));
        context.Flush();
        if (context.Interrupted.IsCancellationRequested) return ExitCode.Interrupted;
        if (result.Errors.Count == 0) return ExitCode.Done;
        return result.Ops > 0 ? ExitCode.Partial : ExitCode.Unclassified;
    }

    private LoadPlan Plan(ParseResult parse, CtlContext context)
    {
        var ops = parse.GetValue(_ops);
        return new LoadPlan
        {
            Loops = (int)((parse.GetValue(_clients) ?? 16) * (parse.GetValue(_depth) ?? 1)),
            Connections = (int)(parse.GetValue(_connections) ?? 1),
            Rate = parse.GetValue(_rate),
            Ops = ops ?? long.MaxValue,
            Duration = ops is null ? parse.GetValue(_duration) ?? s_defaultDuration : TimeSpan.MaxValue,
            Mix = parse.GetValue(_mix),
            Keys = (int)(parse.GetValue(_keys) ?? 100_000),
            ValueSize = parse.GetValue(_valueSize) ?? 256,
            Zipf = parse.GetValue(_zipf),
            Write = new WriteOptions(_write.Mode(parse, context.Settings.Write, conditional: false)),
            Read = new ReadOptions(_read.Consistency(parse, context.Settings.Read)),
        };
    }

    /// <summary>The clients of a run. They are disposed together, also when one fails to connect.</summary>
    private sealed class Clients : IAsyncDisposable
    {
        private readonly List<KvClient> _all = [];

        public IReadOnlyList<KvClient> All => _all;

        public async Task ConnectAsync(int count, CtlContext context)
        {
            var options = context.ClientOptions with { InlineCompletions = true, SessionConsistency = false };
            _all.Add(await context.ConnectAsync(options));
            var members = await ReachAsync(_all[0], _all[0].KnownTopology?.Members.Select(member => member.Address) ?? [], context);

            // A client that knows the local socket would send a part of the load through it, which is faster than the network.
            if (options.Endpoints.Any(NodeAddress.IsPath) && members.Count > 1)
            {
                options = options with { Endpoints = members };
                await DisposeAsync();
                _all.Clear();
            }

            while (_all.Count < count)
            {
                _all.Add(await context.ConnectAsync(options));
                members = await ReachAsync(_all[^1], members, context);
            }
        }

        /// <summary>Opens the connections that the first requests would otherwise wait for. Returns the addresses that answer.</summary>
        private static async Task<List<string>> ReachAsync(KvClient client, IEnumerable<string> addresses, CtlContext context)
        {
            return [.. (await Task.WhenAll(addresses.Select(TryAsync))).OfType<string>()];

            async Task<string?> TryAsync(string address)
            {
                try
                {
                    await client.Admin.StatusAsync(address, cancellation: context.Interrupted);
                    return address;
                }
                catch (KvException e) when (e.Code != KvError.Cancelled)
                {
                    return null;
                }
            }
        }

        public async ValueTask DisposeAsync()
        {
            foreach (var client in _all) await client.DisposeAsync();
        }
    }
}
