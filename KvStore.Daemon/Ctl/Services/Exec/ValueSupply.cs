using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Protocol.Client;
using KvStore.Protocol.Fallback;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;

namespace KvStore.Daemon.Ctl.Services.Exec;

/// <summary>Feeds a <see cref="ValueChoice"/> with records, and does its work: the fallback file and the status.</summary>
/// <param name="file">Null without --fallback.</param>
/// <param name="pin">See <see cref="ServiceStatus.Pin"/>.</param>
internal sealed class ValueSupply(
    CommandEnvironment environment, ValueChoice choice, FallbackFile? file, Action<string?> pin, Action<string> warn)
{
    private string? _saidReason;

    public ValueChoice Choice => choice;

    public CommandEnvironment Environment => environment;

    public FallbackFile? Fallback => file;

    /// <summary>The command can write the file, so its records pass the same checks as those of the cluster.</summary>
    public async Task LoadAsync(CancellationToken cancellation)
    {
        file?.Load();
        while (choice.Saved is null && file?.Copy is { } copy)
        {
            try
            {
                var records = Selected(copy.Records);
                var variables = await environment.OfAsync(records, cancellation);
                choice.OnLoaded(new ValueSet(records, variables), file.IsProvenByCommand, file.StartTime);
            }
            catch (KvException refusal)
            {
                file.Reject(refusal.Message);
            }
        }
    }

    /// <summary>Offers the reading of a start, and resorts to the copy if that is stale or refused.</summary>
    /// <exception cref="KvException">A record is refused, and there is no copy.</exception>
    public async Task OfferFirstAsync(Reading reading, CancellationToken cancellation)
    {
        try
        {
            if (reading.IsStale && file?.Copy?.IsOlderThan(reading.Records.SelectMany(records => records)) == false)
                choice.OnNoValues("no primary has answered");
            else await OfferAsync(reading, cancellation);
        }
        catch (KvException refusal) when (choice.Saved is not null)
        {
            choice.OnNoValues(ServiceStatus.Text(refusal));
        }
    }

    /// <returns>A prefix that has become empty and keeps its old records, or null.</returns>
    /// <exception cref="KvException">A record is refused.</exception>
    public async Task<string?> OfferAsync(Reading reading, CancellationToken cancellation)
    {
        if (!reading.IsStale) file?.OnAccepted(reading.ClusterId);
        var found = Selected(reading.Records);
        var records = choice.OnReading(reading with { Records = found });
        string? kept = null, note = null, reason = null;
        for (var place = found.Length - 1; place >= 0; place--)
        {
            if (found[place] is not [] || records[place] is []) continue;
            kept = ServiceStatus.Text(environment.Prefixes[place]);
            var remedy = file is null ? "restart" : "delete the fallback file and restart";
            note = $"{ServiceStanding.Emptied} '{kept}'; if that is intended, {remedy} the service";
            if (file is not null && records[place] == choice.Saved?.Records[place]) reason = note;
        }

        try
        {
            var variables = await environment.OfAsync(records, cancellation);
            var values = new ValueSet(records, variables, reading.IsStale)
            {
                KeptPrefix = note,
                Digests = reading.Digests,
                IsWatched = reading.IsWatched,
            };
            choice.OnValues(values, reason);
            return kept;
        }
        catch (KvException)
        {
            choice.OnRefused(records, reading.Digests);
            throw;
        }
    }

    /// <summary>Does what is due, and shows whether the copy is in use or cannot be saved.</summary>
    public void Publish(TimeSpan now)
    {
        choice.Advance(now);
        if (choice.TakeSave() is { } good) file?.Save(good.Records, choice.StartTime);
        else if (choice.HasProvenSaved) file?.MarkProven();
        file?.RetryIfDue();
        var (reason, problem) = (choice.Reason, file?.Problem);
        var copy = file?.Copy?.Describe(file.Clock.GetUtcNow()) ?? "the previous values";
        var note = reason is null ? null : $"using {copy}: {reason}";
        pin(note is null || problem is null ? note ?? problem : $"{note}; {problem}");
        if (reason != _saidReason) warn(note ?? "following the cluster's values again");
        _saidReason = reason;
    }

    /// <summary>Leaves out the records that become no variables.</summary>
    public ScanRecord[][] Selected(ScanRecord[][] records) =>
        [.. environment.Prefixes.Zip(records, environment.Select)];
}
