using System.Text;
using KvStore.Protocol.Client;
using KvStore.Protocol.Fallback;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;
using Microsoft.Extensions.Configuration;

namespace KvStore.Protocol.Hosting;

/// <summary>Keeps settings equal to a watch's copy of a prefix. It has a client of its own, because configuration is loaded before services exist.</summary>
internal sealed class KvdConfigurationProvider(KvdConfigurationSource source, KvClientOptions options) : ConfigurationProvider, IDisposable
{
    private const int MaxNamedKeys = 10;

    /// <summary>The entry of <see cref="Exception.Data"/> with the changed keys of a failed validation.</summary>
    private const string ChangedNames = "changed";

    private static readonly TimeSpan s_retryPause = TimeSpan.FromSeconds(1);

    private readonly KvClient _client = new(options);
    private readonly CancellationTokenSource _stopping = new();
    private readonly TaskCompletionSource _firstAttempt = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly FallbackFile? _fallback = source.FallbackPath is { } path
        ? new(path, options, [Encoding.UTF8.GetBytes(source.Prefix)], source.OnProblem)
        : null;

    /// <summary>Null before <see cref="Load"/>.</summary>
    private SettingsReporter? _reporter;

    private string? _problem;

    /// <summary>Whether <see cref="RepeatSaveAsync"/> runs.</summary>
    private bool _repeatsSaves;

    /// <summary>With a fallback file, the next watch continues from here, and so waits for a restore.</summary>
    private WatchUpdate? _lastUpdate;

    /// <summary>The copy that the settings come from. Null if they come from the cluster.</summary>
    private FallbackCopy? _copyInUse;

    /// <summary>Why the records are not valid settings, or why the application has refused them.</summary>
    private Exception? _refusal;

    /// <summary>Why the settings may not be current. Null if they are.</summary>
    public string? Problem => (_problem, _copyInUse) is ({ } problem, { } copy)
        ? $"{problem}; using {copy.Describe(DateTimeOffset.UtcNow)}"
        : _problem;

    /// <summary>Waits for the first attempt to load. Later calls have nothing to do, because the watch keeps the settings current.</summary>
    public override void Load()
    {
        if (_reporter is null)
        {
            _fallback?.Load();
            _reporter = new SettingsReporter(_client, source.Prefix, _fallback);
            _reporter.Start(source.OnProblem);
            _ = Task.Run(FollowAsync);
        }

        _firstAttempt.Task.GetAwaiter().GetResult();
    }

    public void Dispose()
    {
        _stopping.Cancel();
        _firstAttempt.TrySetCanceled();
        _reporter?.End(ServiceState.Stopped);
        _client.Dispose();
    }

    public override string ToString() => $"kvd {source.Prefix}";

    /// <summary>Consul keeps an empty record for each folder.</summary>
    private static bool IsFolder(ScanRecord record) => record.Value.IsEmpty && record.Key.Span.EndsWith("/"u8);

    private static bool ChangesValue(WatchEvent change) =>
        change is not { Previous: { } before, Record: { } after } || !before.Value.Span.SequenceEqual(after.Value.Span);

    private async Task FollowAsync()
    {
        while (!_stopping.IsCancellationRequested)
        {
            try
            {
                await WatchAsync().ConfigureAwait(false);
            }
            catch (Exception ended)
            {
                var failure = await ReviewAsync(ended).ConfigureAwait(false);

                // A watch survives outages. It ends if it cannot begin, or if its token is refused.
                var isLoaded = failure is KvException { Retryable: true } or KvException { HasOtherKey: true }
                    && TryStartWithCopy();
                if (!_stopping.IsCancellationRequested) Report(isLoaded ? null : failure, failure.Message);
            }

            await Task.Delay(s_retryPause, _stopping.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Deletes the fallback file after a sure refusal.</summary>
    /// <returns>The failure, or the outage that it turns out to be.</returns>
    private async Task<Exception> ReviewAsync(Exception failure)
    {
        if (_fallback is null) return failure;
        var outage = await _fallback.OutageBehindAsync(failure, _stopping.Token).ConfigureAwait(false);
        _fallback.DeleteIfRefused();
        return outage ?? failure;
    }

    private void Save(WatchUpdate update)
    {
        if (_fallback is null) return;
        _lastUpdate = update;
        if (update.IsStale) return;
        _fallback.OnAccepted(update.ClusterId);
        if (_refusal is null) _fallback.Save([[.. update.Records.Values]]);
        else if (_copyInUse is not null) _fallback.MarkProven();
        if (_fallback.Problem is null || _repeatsSaves) return;
        _repeatsSaves = true;
        _ = RepeatSaveAsync(_fallback);
    }

    /// <summary>Runs from the first failed save until the provider is disposed.</summary>
    private async Task RepeatSaveAsync(FallbackFile file)
    {
        while (!_stopping.IsCancellationRequested)
        {
            file.RetryIfDue();
            _reporter!.Refresh();
            await Task.Delay(s_retryPause, _stopping.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private bool TryStartWithCopy()
    {
        if (_firstAttempt.Task.IsCompleted || _fallback?.Copy is not { } copy) return false;
        if (Apply(copy.Records[0]) is FormatException)
        {
            // The application's message may quote a value.
            _fallback.Reject("its settings are not valid");
            return false;
        }

        _copyInUse = copy;
        return true;
    }

    private async Task WatchAsync()
    {
        var isFirst = _lastUpdate is null;
        var watch = new WatchOptions { After = _lastUpdate };
        await foreach (var update in _client.WatchAsync(source.Prefix, watch, _stopping.Token).ConfigureAwait(false))
        {
            var digest = RecordDigest.Of(update.Records.Values);
            if (update.Events.Any(ChangesValue)) _reporter!.Report(ServiceState.Trial, digest);
            if (isFirst || update.Events.Count > 0) _refusal = Apply(update.Records.Values);
            var hadCopy = _fallback?.Copy is not null;
            var usesCopy = _refusal is FormatException && TryStartWithCopy();

            // A copy that has turned out invalid is no reason to refuse an empty prefix.
            if (hadCopy && _fallback?.Copy is null) _refusal = Apply(update.Records.Values);
            if (!_firstAttempt.Task.IsCompleted && update.Records.Count == 0 && !usesCopy && !source.IsOptional)
                source.OnProblem($"no key of kvd begins with '{source.Prefix}', so it provides no settings yet");
            isFirst = false;
            Save(update);
            var (state, reason) = StandingOf(update);
            _reporter!.Report(state, digest, reason);
            Report(usesCopy ? null : _refusal, _refusal?.Message ?? update.StaleReason);
        }
    }

    /// <summary>The reason names only settings, because the application's message may quote a value.</summary>
    private (ServiceState State, string Reason) StandingOf(WatchUpdate update)
    {
        if (_refusal is null) return (ServiceState.Current, "");
        if (_refusal is AggregateException) return (ServiceState.Rejected, "the program has failed to reload");
        if (KeepsSettings(update.Records.Values))
            return (ServiceState.Behind, $"{ServiceStanding.Emptied} '{source.Prefix}'");
        var changed = _refusal.Data[ChangedNames] is string { Length: > 0 } names ? $"; changed: {names}" : "";
        return (ServiceState.Rejected, $"the settings are not valid{changed}");
    }

    /// <summary>To replace a configuration, users delete it and then import the new one.</summary>
    private bool KeepsSettings(IEnumerable<ScanRecord> records) =>
        records.All(IsFolder) && _fallback?.Copy is { } copy && !copy.Records[0].All(IsFolder);

    /// <summary>Replaces all settings at once. Returns the failure, if there is one.</summary>
    private Exception? Apply(IEnumerable<ScanRecord> records)
    {
        try
        {
            if (KeepsSettings(records))
                return new FormatException("no key is left; if that is intended, delete the fallback file and restart");
            Data = Validated(SettingsOf(records));
            _copyInUse = null;

            // This runs the application's callbacks, such as the validation of options. Their exceptions must not end the watch.
            OnReload();
            return null;
        }
        catch (FormatException failure)
        {
            return failure;
        }
        catch (AggregateException failure)
        {
            return new AggregateException($"they are in effect, but the program has failed to reload them: {failure.GetBaseException().Message}");
        }
    }

    private Dictionary<string, string?> Validated(Dictionary<string, string?> settings)
    {
        try
        {
            source.Validate(new ConfigurationBuilder().AddInMemoryCollection(settings).Build());
            return settings;
        }
        catch (Exception refusal)
        {
            // The setting that the refusal names comes first.
            var changed = settings.Except(Data).Concat(Data.Except(settings)).Select(setting => setting.Key).Distinct()
                .OrderByDescending(name => refusal.Message.Contains(name, StringComparison.OrdinalIgnoreCase))
                .Select(name => $"'{(KvBytes)(source.Prefix + name.Replace(':', '/'))}'").ToList();
            var keys = Data.Count == 0 ? "" : string.Join(", ", changed.Take(MaxNamedKeys)) + (changed.Count > MaxNamedKeys ? " and others" : "");
            var cause = keys is "" ? "" : $" after a change of {keys}";
            throw new FormatException($"validation has failed{cause}: {refusal.Message}", refusal)
            {
                Data = { [ChangedNames] = keys },
            };
        }
    }

    private Dictionary<string, string?> SettingsOf(IEnumerable<ScanRecord> records)
    {
        var settings = new Dictionary<string, string?>(StringComparer.OrdinalIgnoreCase);
        foreach (var record in records)
        {
            if (IsFolder(record)) continue;
            var name = record.KeyText[source.Prefix.Length..].Replace('/', ':');
            if (!settings.TryAdd(name, record.ValueText))
                throw new FormatException($"'{(KvBytes)record.Key}' and another key name the same setting, since case and / or : do not count: delete one");
        }

        return settings;
    }

    private void Report(Exception? failure, string? reason)
    {
        var state = failure is AggregateException ? "have a problem" : "are not current";
        var problem = reason is null ? null : $"the settings in '{source.Prefix}' of kvd {state}: {reason}";
        var isNew = problem is not null && problem != _problem;
        _problem = problem;
        if (failure is not null && !source.IsOptional && !_firstAttempt.Task.IsCompleted)
        {
            // The exception may end the process, so the report goes first.
            _reporter!.End(ServiceState.Exited, "the first load has failed");
            _firstAttempt.TrySetException(failure);

            // The caller of Load gets no configuration that it could dispose.
            Dispose();
            return;
        }

        if (isNew) source.OnProblem(Problem!);
        _firstAttempt.TrySetResult();
    }
}
