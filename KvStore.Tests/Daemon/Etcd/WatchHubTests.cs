using System.Threading.Channels;
using KvStore.Core.Node.Etcd;
using KvStore.Daemon.Etcd.Watching;
using KvStore.Protocol.Messages;
using KvStore.Tests.Processes.Etcd;
using Microsoft.Extensions.Logging.Abstractions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Etcd;

internal sealed class WatchHubTests
{
    [Test]
    public async Task The_polls_of_primary_and_follower_deliver_each_revision_once()
    {
        var (primary, follower, sink) = (new Source(), new Source(), new Sink());
        var hub = new WatchHub(poll => (poll.IsFromFollower ? follower : primary).ReadAsync(poll), NullLogger.Instance);
        hub.TryAdd(new Watch(1, EtcdClient.Watch("k"), sink) { Next = 2 }, current: 1).ShouldBeTrue();
        await primary.AwaitPollAsync();
        await follower.AwaitPollAsync();

        await follower.AnswerAsync(through: 4);
        sink.Revisions.ShouldBe([2, 3, 4]);

        // A page that the other poll has overtaken is no sign of lost revisions.
        await primary.AnswerAsync(through: 2);
        hub.Progress(sink, atLeast: 4).ShouldBe(4);
        await primary.AnswerAsync(through: 6);
        await follower.AnswerAsync(through: 7);
        await primary.AnswerAsync(through: 8);
        sink.Revisions.ShouldBe([2, 3, 4, 5, 6, 7, 8]);
        sink.Problems.ShouldBe(0);
        hub.Progress(sink, atLeast: 9).ShouldBeNull();
    }

    private sealed class Source
    {
        private readonly Channel<long> _polls = Channel.CreateUnbounded<long>();
        private readonly Channel<HistoryReply> _pages = Channel.CreateUnbounded<HistoryReply>();

        public async Task<HistoryReply> ReadAsync(HistoryRequest poll)
        {
            await _polls.Writer.WriteAsync(poll.Revision);
            return await _pages.Reader.ReadAsync();
        }

        public Task<bool> AwaitPollAsync() => _polls.Reader.WaitToReadAsync().AsTask().WaitAsync(TimeSpan.FromMinutes(2));

        /// <summary>Answers the waiting poll, and waits for the next.</summary>
        public async Task AnswerAsync(int through)
        {
            var from = (int)await _polls.Reader.ReadAsync();
            var changes = Enumerable.Range(from, through - from + 1).Select(revision =>
                new HistoryChange("{etcd}k"u8.ToArray(), new HistoryRecord(default, 2, revision, 1, 0, []), Previous: null));
            await _pages.Writer.WriteAsync(new HistoryReply(through, 0, 1) { Next = through + 1, Changes = [.. changes] });
            await AwaitPollAsync();
        }
    }

    private sealed class Sink : IWatchSink
    {
        public List<long> Revisions { get; } = [];

        public int Problems { get; private set; }

        public bool IsIdle => true;

        public bool TryDeliver(Watch watch, List<HistoryChange> changes)
        {
            Revisions.AddRange(changes.Select(change => change.Record.ModRevision));
            return true;
        }

        public void OnBehind(Watch watch) => Problems++;

        public void OnProgress() => Problems++;

        public void OnFailure(EtcdException failure) => Problems++;
    }
}
