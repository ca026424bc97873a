using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Raft;

internal sealed class LogPrependTests
{
    [Test]
    public void Prepending_undoes_a_compaction([Values(0ul, 5ul, 100ul)] ulong olderStart, [Values(100ul, 101ul, 199ul, 200ul, 333ul, 400ul)] ulong start)
    {
        var (log, expected) = (LogAfter(start), LogAfter(olderStart));
        log.Prepend(LogAfter(olderStart));
        Describe(log).ShouldBe(Describe(expected));
        log.TruncateFrom(new LogIndex(150));
        expected.TruncateFrom(new LogIndex(150));
        Describe(log).ShouldBe(Describe(expected));
    }

    private static RaftLog LogAfter(ulong compacted)
    {
        var log = new RaftLog();
        for (var index = 1; index <= 400; index++) log.Append(new Term(1 + ((ulong)index / 100)), index, isConfiguration: index % 50 == 0);
        log.CompactThrough(new LogIndex(compacted));
        return log;
    }

    private static List<string> Describe(RaftLog log)
    {
        List<string> lines = [$"{log.SnapshotIndex} {log.SnapshotTerm} {log.LastTerm}"];
        for (var index = log.FirstIndex; index <= log.LastIndex; index = index.Next)
            lines.Add($"{index} {log.TermAt(index)} {log.SizeAt(index)} {log.ConfigurationBefore(index)}");
        return lines;
    }
}
