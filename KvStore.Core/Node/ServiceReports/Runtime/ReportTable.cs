using System.Runtime.InteropServices;
using KvStore.Core.Rollouts;
using KvStore.Protocol.Services;

namespace KvStore.Core.Node.ServiceReports.Runtime;

/// <summary>
/// The last report of each service's process on one node. It has no clock and no I/O. A report that exceeds a budget is
/// dropped, and never evicts another one. One caller at a time.
/// </summary>
/// <param name="startedMs">Since when the node receives reports.</param>
/// <param name="tokenBytes">The budget of one token.</param>
internal sealed class ReportTable(long startedMs, int tokenBytes = 2 << 20)
{
    public const long RetentionMs = 15 * 60_000;

    /// <summary>How many tokens can exhaust their budgets. All their reports still fit into one frame.</summary>
    private const int Budgets = 6;

    /// <summary>A token may exceed its budget while all reports take no more than so many budgets.</summary>
    private const int SharedBudgets = 4;

    /// <summary>The most that a batch has of one token, so that a flood does not fill the links between nodes.</summary>
    private const int BatchBytes = 256 << 10;

    private readonly Dictionary<string, Account> _accounts = [];
    private long _bytes;

    /// <summary>Returns false if the report is dropped. One that is older than the known one has no effect.</summary>
    /// <param name="isFromService">Whether this node must pass the report on.</param>
    public bool TryAdd(ReceivedReport received, bool isFromService, long nowMs)
    {
        var account = CollectionsMarshal.GetValueRefOrAddDefault(_accounts, received.Token, out _) ??= new Account();
        var id = received.Report.Process.Id;
        var known = account.Reports.GetValueOrDefault(id);
        if (known?.Report.Sequence >= received.Report.Sequence) return true;

        // The last eighth is for the reasons of known processes.
        var (growth, limit) = (BytesOf(received) - BytesOf(known), known is null ? tokenBytes / 8 * 7 : tokenBytes);
        var budget = (account.Bytes + growth > limit ? SharedBudgets : Budgets) * limit;

        // A report without marks cannot be judged. If it were ignored, a wait would succeed without its service.
        if ((growth > 0 && _bytes + growth > budget) || !received.Report.HasMarks)
        {
            foreach (var (source, _) in received.Report.Sources) account.Dropped.Add(source.Prefix, nowMs);
            return false;
        }

        account.Reports[id] = received;
        Charge(account, growth);
        if (isFromService && account.Unsent.Add(id)) account.SendOrder.Enqueue(id);
        return true;
    }

    /// <summary>Returns the next reports to pass to the other nodes.</summary>
    public List<ReceivedReport> TakeBatch()
    {
        var batch = new List<ReceivedReport>();
        foreach (var account in _accounts.Values)
        {
            for (var bytes = 0; bytes < BatchBytes && account.SendOrder.TryDequeue(out var id);)
            {
                account.Unsent.Remove(id);
                if (!account.Reports.TryGetValue(id, out var received)) continue;
                batch.Add(received);
                bytes += BytesOf(received);
            }
        }

        return batch;
    }

    /// <summary>Returns this node's share of an answer, with the times of a message.</summary>
    public ServicesReply Read(ushort self, byte[] prefix, long nowMs)
    {
        var reports = _accounts.Values.SelectMany(account => account.Reports.Values)
            .Where(received => received.Report.Sources.Any(part => part.Source.Overlaps(prefix)));
        var coverage = _accounts.Values.Any(account => account.Dropped.Overlaps(prefix, nowMs)) ? ReportCoverage.Dropping
            : nowMs - startedMs <= ServiceReport.SilentAfterMs ? ReportCoverage.Starting
            : ReportCoverage.Complete;
        return new ServicesReply([.. reports.Select(received => received.Shifted(-nowMs))], [(self, coverage)]);
    }

    /// <summary>Removes old reports. Replaced ones go early, because a crash loop would exhaust the budget.</summary>
    /// <param name="isRevoked">Takes the name of a token.</param>
    public void Expire(long nowMs, Func<string, bool> isRevoked)
    {
        var all = _accounts.Values.SelectMany(account => account.Reports.Values).ToList();
        var obsolete = Successors.ReplacedAmong(all, nowMs, received => isRevoked(received.Token));
        foreach (var received in obsolete.Concat(all.Where(received => nowMs - received.ArrivedMs > RetentionMs)))
        {
            var account = _accounts[received.Token];
            if (account.Reports.Remove(received.Report.Process.Id)) Charge(account, -BytesOf(received));
        }

        foreach (var (token, account) in _accounts)
        {
            account.Dropped.Expire(nowMs);
            if (account is { Reports.Count: 0, Dropped.IsEmpty: true }) _accounts.Remove(token);
        }
    }

    /// <summary>Estimates a report's memory. That is also more than its size on the wire.</summary>
    private static int BytesOf(ReceivedReport? received)
    {
        if (received is not { Report: { Process: var process } report }) return 0;
        var chars = process.Host.Length + process.Unit.Length + process.Program.Length + report.Reason.Length;
        return 350 + (3 * chars) + report.Sources.Sum(part => 80 + part.Source.Prefix.Length);
    }

    private void Charge(Account account, int bytes)
    {
        account.Bytes += bytes;
        _bytes += bytes;
    }

    /// <summary>The reports of one token, by process.</summary>
    private sealed class Account
    {
        public Dictionary<ulong, ReceivedReport> Reports { get; } = [];

        public HashSet<ulong> Unsent { get; } = [];

        public Queue<ulong> SendOrder { get; } = [];

        public DroppedPrefixes Dropped { get; } = new();

        public int Bytes { get; set; }
    }
}
