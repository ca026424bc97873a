using System.ComponentModel;
using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Client;

// Released programs call the operator's requests on the client itself. Each method forwards to Admin.
public sealed partial class KvClient
{
    [EditorBrowsable(EditorBrowsableState.Never)]
    public ValueTask<StatusReply> StatusAsync(string endpoint, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        Admin.StatusAsync(endpoint, timeout, cancellation);

    [EditorBrowsable(EditorBrowsableState.Never)]
    public ValueTask<TopologyReply> TopologyAsync(TimeSpan timeout = default, CancellationToken cancellation = default) =>
        Admin.TopologyAsync(timeout, cancellation);

    [EditorBrowsable(EditorBrowsableState.Never)]
    public ValueTask<ExplainReply> ExplainAsync(ReadOnlyMemory<byte> key, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        Admin.ExplainAsync(key, timeout, cancellation);

    [EditorBrowsable(EditorBrowsableState.Never)]
    public ValueTask<TimesReply> TimesAsync(TimesRequest request, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        Admin.TimesAsync(request, timeout, cancellation);

    [EditorBrowsable(EditorBrowsableState.Never)]
    public ValueTask<FloorsReply> FloorsAsync(string endpoint, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        Admin.GcHorizonsAsync(endpoint, timeout, cancellation);

    [EditorBrowsable(EditorBrowsableState.Never)]
    public ValueTask<TokensReply> TokensAsync(string endpoint = "", TimeSpan timeout = default, CancellationToken cancellation = default) =>
        Admin.TokensAsync(endpoint, timeout, cancellation);

    [EditorBrowsable(EditorBrowsableState.Never)]
    public ValueTask<ExportReply> ExportAsync(ExportRequest request, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        Admin.ExportAsync(request, timeout, cancellation);

    [EditorBrowsable(EditorBrowsableState.Never)]
    public ValueTask<ConflictsReply> ConflictsAsync(ConflictId from, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        Admin.ConflictsAsync(from, timeout, cancellation);

    [EditorBrowsable(EditorBrowsableState.Never)]
    public ValueTask<bool> EndConflictAsync(ConflictId id, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        Admin.EndConflictAsync(id, timeout, cancellation);

    [EditorBrowsable(EditorBrowsableState.Never)]
    public ValueTask<ChangeReply> ChangeAsync(ChangeRequest change, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        Admin.ChangeAsync(change, timeout, cancellation);

    [EditorBrowsable(EditorBrowsableState.Never)]
    public ValueTask<DrainReply> DrainAsync(string endpoint, DrainRequest request, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        Admin.DrainAsync(endpoint, request, timeout, cancellation);

    [EditorBrowsable(EditorBrowsableState.Never)]
    public ValueTask<RepairReply> RepairAsync(string endpoint, RepairRequest request, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        Admin.RepairAsync(endpoint, request, timeout, cancellation);

    [EditorBrowsable(EditorBrowsableState.Never)]
    public ValueTask<InitReply> InitAsync(InitRequest request, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        Admin.InitAsync(request, timeout, cancellation);

    [EditorBrowsable(EditorBrowsableState.Never)]
    public ValueTask<InitReply> JoinAsync(JoinRequest request, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        Admin.JoinAsync(request, timeout, cancellation);

    [EditorBrowsable(EditorBrowsableState.Never)]
    public ValueTask<InitReply> InviteAsync(InviteRequest request, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        Admin.InviteAsync(request, timeout, cancellation);

    [EditorBrowsable(EditorBrowsableState.Never)]
    public ValueTask<bool> ChangeKeyAsync(ChangeKeyRequest request, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        Admin.ChangeKeyAsync(request, timeout, cancellation);

    [EditorBrowsable(EditorBrowsableState.Never)]
    public ValueTask<AcceptReply> AcceptAsync(AcceptRequest request, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        Admin.AcceptAsync(request, timeout, cancellation);

    [EditorBrowsable(EditorBrowsableState.Never)]
    public ValueTask<RecoverReply> RecoverAsync(RecoverRequest request, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        Admin.RecoverAsync(request, timeout, cancellation);
}
