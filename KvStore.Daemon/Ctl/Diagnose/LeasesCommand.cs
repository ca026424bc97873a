using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Client.Leasing;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Diagnose;

/// <summary>`leases [PREFIX]`: lists the leases in the order of their names, with the holders of locks.</summary>
internal sealed class LeasesCommand : CtlCommand
{
    private const int RevocationsAtOnce = 128;

    private readonly Argument<string?> _prefix = Symbols.OptionalOperand("PREFIX", "list only leases whose name has this prefix");
    private readonly KeyEncoding _keyBase64 = new("PREFIX is");

    private readonly Option<string?> _owner = Symbols.Text("--owner", "TOKEN", "only the leases that this token has granted");
    private readonly Option<bool> _revoke = Symbols.Flag("--revoke", "revoke these leases, which deletes their keys; needs PREFIX or --owner");
    private readonly Option<bool> _force = Symbols.Flag("--force", "with --revoke: also revoke locks, although their holders may still run");

    public LeasesCommand() : base("leases", "list leases, and who holds each lock", "kvctl leases jobs/")
    {
        Arguments.Add(_prefix);
        AddOptions(_owner, _revoke, _force, _keyBase64);
    }

    public override string Details =>
        "The columns FENCE and VALUE describe the record whose key is the lease's name, if that record is attached to "
        + "the lease. For a lock, they are its fencing token and its holder. A token must allow a scan of PREFIX.";

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var prefix = _keyBase64.Prefix(parse, parse.GetValue(_prefix));
        var owner = parse.GetValue(_owner);
        var revokes = parse.GetValue(_revoke);
        if (owner is not null && AccessToken.FaultOfName(owner) is { } fault) throw new UsageException($"--owner: {fault}");
        if (parse.GetValue(_force) && !revokes) throw new UsageException("--force needs --revoke");
        if (revokes && prefix.Length == 0 && (owner is null || parse.GetValue(_prefix) is not null))
            throw new UsageException("--revoke needs a PREFIX that is not empty, or --owner");
        await using var client = await context.ConnectToAllAsync();
        var topology = client.KnownTopology!;
        var leases = await LeaseListing.ListAsync(
            topology.PartitionCount, prefix, page => client.Admin.LeasesAsync(page, cancellation: context.Interrupted).AsTask());
        if (owner is not null) leases.RemoveAll(lease => lease.Owner != owner);
        if (revokes) return await RevokeAsync(client, leases, parse.GetValue(_force), context.ToTheEnd());
        if (!context.Settings.Json) context.Print(LeaseDocument.Table(leases));
        else foreach (var lease in leases) context.Print(LeaseDocument.Json(lease));
        return ExitCode.Done;
    }

    /// <summary>With --json, it prints each lease that it has revoked.</summary>
    private static async Task<int> RevokeAsync(KvClient client, List<LeaseInfo> leases, bool isForced, CtlContext context)
    {
        // The next waiter would get the lock at once, before the holder learns of its loss.
        if (!isForced && leases.Find(lease => lease.Fence != 0) is { } held)
        {
            var refusal = new RequestError(KvError.ConditionFailed, "this lease may be a held lock, so none was revoked", Outcome.NotApplied);
            const string advice = "end it safely with 'kvctl lock --evict', or add --force if its holder has stopped";
            return context.Fail(refusal with { Advice = advice }, held.Name.ToArray());
        }

        try
        {
            foreach (var some in leases.Chunk(RevocationsAtOnce))
            {
                await Task.WhenAll(some.Select(lease => LeaseKeeper.RevokeAsync(client, lease.Name, lease.Id, default, context.Interrupted)));
                foreach (var lease in context.Settings.Json ? some : []) context.Print(LeaseDocument.Json(lease));
            }
        }
        catch (KvException failure) when (failure.Code != KvError.Unauthorized)
        {
            return context.Fail(CtlError.Of(failure, isHalfDone: true) with { Advice = "repeat the command to revoke the rest" });
        }

        if (!context.Settings.Json) context.Print($"Revoked {HumanText.Count(leases.Count)} {(leases.Count == 1 ? "lease" : "leases")}.\n");
        return ExitCode.Done;
    }
}
