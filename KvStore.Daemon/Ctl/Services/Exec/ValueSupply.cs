using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Protocol.Client;
using KvStore.Protocol.Fallback;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Services.Exec;

/// <summary>Feeds a <see cref="ValueChoice"/> with records, and does its work: the fallback file and the status.</summary>
/// <param name="file">Null without --fallback.</param>
internal sealed class ValueSupply(
    CommandEnvironment environment, FallbackFile? file, ServiceStatus status, CtlContext context)
{
    private string? _saidReason;

    public ValueChoice Choice { get; private set; } = new(null);

    public FallbackFile? Fallback => file;

    /// <summary>The command can write the file, so its records pass the same checks as those of the cluster.</summary>
    public async Task LoadAsync()
    {
        if (file?.Load() is not { } copy) return;
        try
        {
            var records = Selected(copy.Records);
            Choice = new ValueChoice(new ValueSet(records, await environment.OfAsync(records, context.Interrupted)));
        }
        catch (KvException refusal)
        {
            file.Reject(refusal.Message);
        }
    }

    /// <param name="records">What the cluster has under each prefix.</param>
    /// <returns>A prefix that has become empty and keeps its old records, or null.</returns>
    /// <exception cref="KvException">A record is refused.</exception>
    public async Task<string?> OfferAsync(
        IEnumerable<IEnumerable<ScanRecord>> records, bool isStale, CancellationToken cancellation)
    {
        string? emptied = null, reason = null;
        var latest = Selected(records);
        for (var place = 0; place < latest.Length; place++)
        {
            // To replace a configuration, users delete it and then import the new one.
            if (latest[place] is not [] || Choice.Wanted?.Records[place] is not [_, ..] old) continue;
            latest[place] = old;
            emptied = ServiceStatus.Text(environment.Prefixes[place]);
            if (old == Choice.Saved?.Records[place])
                reason = $"no key is left under '{emptied}'; if that is intended, delete the fallback file and restart";
        }

        var variables = await environment.OfAsync(latest, cancellation);
        Choice.OnValues(new ValueSet(latest, variables, isStale || emptied is not null), reason);
        return emptied;
    }

    /// <summary>Saves the values if that is due, and shows whether the copy is in use.</summary>
    public void Publish()
    {
        if (file is null) return;
        if (Choice.TakeSave() is { } good) file.Save(good.Records);
        var reason = Choice.Reason;
        var note = reason is null ? null : $"using {file.Copy?.Describe(DateTimeOffset.UtcNow)}: {reason}";
        status.Pin(note);
        if (reason != _saidReason) context.Say($"kvctl: {note ?? "using the cluster's values again"}");
        _saidReason = reason;
    }

    private ScanRecord[][] Selected(IEnumerable<IEnumerable<ScanRecord>> records) =>
        [.. environment.Prefixes.Zip(records, environment.Select)];
}
