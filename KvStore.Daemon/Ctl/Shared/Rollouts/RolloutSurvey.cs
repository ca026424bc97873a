using System.Diagnostics;
using KvStore.Core.Rollouts;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Client.Leasing;
using KvStore.Protocol.Services;

namespace KvStore.Daemon.Ctl.Shared.Rollouts;

/// <summary>Feeds a <see cref="RolloutJudge"/> with the nodes' reports, and with a watch of each judged source.</summary>
/// <param name="waits">Whether only reports from now on confirm.</param>
internal sealed class RolloutSurvey(KvClient client, RolloutGoal goal, bool waits, CancellationToken interrupted)
    : IAsyncDisposable
{
    private const int ReadsAtOnce = 16;

    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(250);

    private readonly Lock _gate = new();
    private readonly RolloutJudge _rollout = new(goal, waits ? BootClock.NowMs : null);
    private readonly CancellationTokenSource _stop = CancellationTokenSource.CreateLinkedTokenSource(interrupted);
    private readonly List<Task> _watches = [];

    /// <summary>For a deploy: whether it has compared a key. A later change of its value ends the wait.</summary>
    public Func<ReadOnlyMemory<byte>, bool>? Compares { get; init; }

    /// <summary>Gets each verdict. Without it, only a terminal shows the progress.</summary>
    public Action<ServicesDocument>? Show { get; init; }

    /// <summary>Whether a compared key has changed, so that a confirmation may be one of other values.</summary>
    public bool IsOutdated { get; private set; }

    /// <summary>Asks the nodes until the verdict is final or outdated, or the time is up.</summary>
    /// <exception cref="KvException">The cluster refuses the token or a watch.</exception>
    public async Task<ServicesDocument> AwaitAsync(TimeSpan time, CtlContext context)
    {
        var began = Stopwatch.GetTimestamp();
        using var status = new ServiceStatus(context);
        var document = await AskAsync();
        while (!document.Verdict.IsFinal && !IsOutdated && Stopwatch.GetElapsedTime(began) < time)
        {
            if (Show is not null) Show(document);
            else if (context.Streams.ErrorIsTerminal) status.Say(document.Progress);

            // Each question makes every node send all its reports.
            await Task.Delay(Math.Clamp(document.Verdict.Services.Count / 1_000, 1, 8) * s_pause, interrupted);
            document = await AskAsync();
        }

        return document;
    }

    /// <summary>Asks the nodes once. An outage becomes a problem of the verdict.</summary>
    /// <exception cref="KvException">The cluster refuses the token or a watch.</exception>
    public async Task<ServicesDocument> AskAsync()
    {
        if (_watches.Find(watch => watch.IsFaulted) is { } ended) await ended;
        var (askedMs, reply) = (BootClock.NowMs, new ServicesReply([], []));
        var failure = await OutageOfAsync(async () => reply = await client.ServicesAsync(goal.Prefix, interrupted));
        IReadOnlyList<ServiceSource> unread;
        lock (_gate)
        {
            _rollout.OnReply(reply, askedMs);
            unread = _rollout.UnreadSources;
        }

        foreach (var sources in unread.Chunk(ReadsAtOnce))
            failure ??= await OutageOfAsync(() => Task.WhenAll(sources.Select(ReadAsync)));
        lock (_gate) return new ServicesDocument(_rollout.Judge(), new NodeNames(client.KnownTopology!)) { Failure = failure };
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_watches).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stop.Dispose();
    }

    private static async Task<string?> OutageOfAsync(Func<Task> request)
    {
        try
        {
            await request();
            return null;
        }
        catch (KvException failure) when (ServiceStatus.IsOutage(failure))
        {
            return failure.Message;
        }
    }

    /// <summary>The first update of a watch is a quorum read.</summary>
    private async Task ReadAsync(ServiceSource source)
    {
        var options = new WatchOptions { IsKey = source.IsKey, KeysOnly = Compares is null };
        var updates = client.WatchAsync(source.Prefix, options, _stop.Token).GetAsyncEnumerator(_stop.Token);
        await updates.MoveNextAsync();
        lock (_gate)
        {
            _rollout.OnRead(source, RecordDigest.Of(updates.Current.Records.Values));
            _watches.Add(FollowAsync(source, updates));
        }
    }

    private async Task FollowAsync(ServiceSource source, IAsyncEnumerator<WatchUpdate> updates)
    {
        await using (updates)
        {
            while (waits && await updates.MoveNextAsync())
            {
                if (updates.Current.Events.Any(ChangesComparedValue)) IsOutdated = true;
                lock (_gate) _rollout.OnChanges(source, updates.Current.Events);
            }
        }
    }

    private bool ChangesComparedValue(WatchEvent change) => Compares?.Invoke(change.Key) == true
        && !TurnRecord.BelongsToProgram((change.Record ?? change.Previous).GetValueOrDefault())
        && !(change is { Previous: { } old, Record: { } next } && old.Value.Span.SequenceEqual(next.Value.Span));
}
