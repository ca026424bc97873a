using System.CommandLine;
using System.Diagnostics;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Services;

/// <summary>`lock KEY -- CMD` runs a command while it holds a lock. `lock KEY --evict` makes the holder give it up.</summary>
internal sealed class LockCommand : CtlCommand
{
    private readonly Argument<string> _key = Symbols.Operand("KEY", "the key of the lock");
    private readonly Option<TimeSpan> _ttl = LeaseOptions.Ttl("the lock outlives");
    private readonly Option<TimeSpan> _wait = LeaseOptions.Wait();
    private readonly Option<string?> _value = Symbols.Literal("--value", "TEXT", "the value of the lock, which names its holder (default: host and pid)");
    private readonly Option<bool> _evict = Symbols.Flag("--evict",
        "run no command; make the holder stop its command and release the lock at its next renewal");
    private readonly KeyEncoding _keyBase64 = new("KEY is");

    public LockCommand()
        : base("lock", "run a command while holding a lock", "kvctl lock {billing}/lock -- /usr/bin/billing\nkvctl lock {billing}/lock --evict")
    {
        Arguments.Add(_key);
        AddOptions(_ttl, _wait, _value, _evict, _keyBase64);
        foreach (Option option in (Option[])[_ttl, _wait, _value]) Exclusive(_evict, option);
    }

    public override string ChildUsage => ChildCommand.Usage;

    public override string Details =>
        $"CMD gets a fencing token in {HeldLock.FenceVariable}, and can write with --if-held. If the lock is lost, CMD and its children get SIGTERM, and "
        + "SIGKILL before the lease expires. The exit status is that of CMD, or 4 (not acquired), 11 (lost), 126 or 127 (cannot run).";

    public override bool IsService => true;

    public override bool WritesArguments => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var key = _keyBase64.Key(parse, _key);
        if (parse.GetValue(_evict))
            return context.Settings.Child is null ? await EvictAsync(key, context) : throw new UsageException("--evict runs no command: leave out -- CMD");
        var command = context.Settings.Child ?? throw new UsageException("'lock' needs -- CMD: the command to run while the lock is held");
        await using var run = new LockRun(context, key, parse.GetValue(_ttl), parse.GetValue(_wait));
        if (!await run.AcquireAsync(parse.GetValue(_value) is { } value ? RawArguments.ToBytes(value) : null, waitsForPlainRecord: true))
            return run.FailAsBlocked();
        return (await run.RunAsync(command))?.OwnCode ?? ExitCode.LockLost;
    }

    /// <summary>Rewrites the record under its lease. The holder's renewals then fail, but the key stays blocked until the holder has stopped.</summary>
    private static async Task<int> EvictAsync(byte[] key, CtlContext context)
    {
        await using var client = await context.ConnectAsync();
        using var names = new NamesRequest(client);
        var start = Stopwatch.GetTimestamp();
        var holder = await client.GetAsync(key, ReadOptions.Quorum, context.Interrupted);
        if (!holder.Found) return Refuse("the lock is not held", "there is no holder to evict");
        if (holder.Lease == 0) return Refuse("the key has a record that is not a lock", "to remove it, use 'kvctl delete'");
        var isGuarded = await IsGuardedAsync(client, key, holder.Lease, context);
        try
        {
            var options = new WriteOptions(Condition: WriteCondition.IfRevision(holder.Revision)) { Lease = holder.Lease };
            var result = await client.PutAsync(key, holder.Value, options, context.Interrupted);
            var (elapsedUs, nodes) = ((long)Stopwatch.GetElapsedTime(start).TotalMicroseconds, await names.GetAsync());
            var name = ServiceStatus.Text(holder.Value);
            var written = WriteDocument.Json(key, WriteKind.Put, result, nodes, elapsedUs, default);
            context.Print(written, isGuarded ? $"evicted {name}: it stops at its next renewal\n" : "");
            if (isGuarded) return ExitCode.Done;
            context.Say($"kvctl: {name} stops only if it holds a lock with kvctl or .NET. The record may be a "
                + "registration, or the upgrade to 0.8 is not final. 'kvctl leases --revoke' ends any lease at once");
            return ExitCode.Partial;
        }
        catch (KvException failure) when (failure.Code is KvError.ConditionFailed or KvError.LeaseGone)
        {
            return Refuse("the holder has just changed", "repeat the command to evict the new one");
        }

        int Refuse(string message, string advice) =>
            context.Fail(new RequestError(KvError.ConditionFailed, message, Outcome.NotApplied) { Advice = advice }, key);
    }

    /// <summary>
    /// Whether the nodes know the record as a lock. Only then do they refuse the renewals of any client.
    /// </summary>
    private static async Task<bool> IsGuardedAsync(KvClient client, byte[] key, ulong lease, CtlContext context)
    {
        var topology = await client.FetchTopologyAsync(default, context.Interrupted);
        var request = new LeasesRequest(KeyPartition.Of(key, topology.PartitionCount), key, From: lease);
        var page = await client.Admin.LeasesAsync(request, cancellation: context.Interrupted);
        return page.Leases.Any(listed => listed.Id == lease && listed.IsLock);
    }
}
