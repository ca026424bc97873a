using System.CommandLine;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Daemon.Ctl.Queries;
using KvStore.Protocol.Client;

namespace KvStore.Daemon.Ctl.Commands.Diagnose;

/// <summary>`leases [PREFIX]`: lists the leases in the order of their names, with the holders of locks.</summary>
internal sealed class LeasesCommand : CtlCommand
{
    private readonly Argument<string?> _prefix = Parameters.OptionalOperand("PREFIX", "list only leases whose name has this prefix");
    private readonly Option<bool> _keyBase64 = Parameters.Flag("--key-base64", "PREFIX is base64-encoded");

    public LeasesCommand() : base("leases", "list leases, and who holds each lock", "kvctl leases jobs/")
    {
        Arguments.Add(_prefix);
        Options.Add(_keyBase64);
    }

    public override string Details =>
        "FENCE and VALUE belong to the record under the lease's name, if it is attached to the lease. "
        + "For a lock, they are its fencing token and its holder. A token must allow a scan of PREFIX.";

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var prefix = parse.GetValue(_prefix) is { } word ? ValueSource.Text(word, parse.GetValue(_keyBase64)) : [];
        try
        {
            await using var client = await context.ConnectToAllAsync();
            var topology = client.KnownTopology!;
            var leases = await LeaseListing.ListAsync(
                topology.Level, topology.PartitionCount, prefix, page => client.Admin.LeasesAsync(page, cancellation: context.Interrupted).AsTask());
            if (!context.Settings.Json) context.Print(LeaseDocument.Table(leases));
            else foreach (var lease in leases) context.Print(LeaseDocument.Json(lease));
            return ExitCode.Done;
        }
        catch (KvException e)
        {
            return context.Fail(CtlError.Of(e));
        }
    }
}
