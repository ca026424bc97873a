using System.Collections.Concurrent;
using System.Globalization;
using System.Text;
using KvStore.Core.Io;
using KvStore.Core.Storage.Manifest;
using KvStore.Core.Storage.Table;
using KvStore.Protocol.Client;
using KvStore.Tests.Processes.Tools;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Failures;

/// <summary>
/// The disk of one node corrupts tables while clients read. No client gets a wrong answer, and no operator intervenes: in the end all replicas are equal,
/// and every file of every node is intact.
/// </summary>
[TestFixture]
[Slow]
[Parallelizable]
internal sealed class CorruptDiskTests
{
    private const int Partitions = 16;
    private const int Keys = 4_000;
    private const int Bits = 100;
    private const int Readers = 8;

    /// <summary>In production a scrub takes a week.</summary>
    private static readonly Dictionary<string, string> s_configuration = new()
    {
        ["KVD_STORAGE__SCRUB_INTERVAL"] = "1s",
        ["KVD_STORAGE__MEMTABLE"] = "1MiB",
    };

    [Test]
    public Task A_hundred_bits_flip() => Heal(node =>
    {
        var random = new Random(1);
        var changed = new List<string>();
        while (changed.Count < Bits)
        {
            var tables = Tables(node);
            var table = tables[random.Next(tables.Length)];
            try
            {
                ChangeBit(table, random);
                changed.Add(table);
            }
            catch (FileNotFoundException)
            {
                // A compaction has just deleted the table.
            }
        }

        return changed;
    });

    [Test]
    public Task A_table_is_deleted() => Heal(DeleteLargest);

    [Test]
    public Task A_table_is_deleted_while_the_node_is_down() => Heal(node =>
    {
        node.Stop().ShouldBe(0);
        var deleted = DeleteLargest(node);
        node.Start();
        return deleted;
    });

    /// <param name="corruption">Corrupts tables, and returns their paths.</param>
    private static async Task Heal(Func<KvdProcess, IReadOnlyCollection<string>> corruption)
    {
        using var cluster = new KvdCluster(new ClusterOptions { Partitions = Partitions, Variables = s_configuration });
        await using var client =
            await KvClient.ConnectAsync(new KvClientOptions { Endpoints = [.. cluster.Nodes.Select(n => n.Endpoint)], Timeout = TimeSpan.FromSeconds(10) });
        await Parallel.ForEachAsync(Enumerable.Range(0, Keys), new ParallelOptions { MaxDegreeOfParallelism = 32 },
            async (i, cancellation) => await client.PutAsync(KeyOf(i), ValueOf(i), WriteOptions.Strong, cancellation));
        var victim = cluster["n2"];
        Eventually.Holds(() => Tables(victim).Length, count => count > 0);

        using var stop = new CancellationTokenSource();
        var wrong = new ConcurrentQueue<string>();
        var answers = 0L;
        var readers = Enumerable.Range(0, Readers).Select(reader => Task.Run(async () =>
        {
            var random = new Random(reader);
            while (!stop.IsCancellationRequested)
            {
                var key = random.Next(Keys);
                try
                {
                    var read = await client.GetAsync(KeyOf(key), random.Next(3) switch { 0 => ReadOptions.Nearest, 1 => ReadOptions.Quorum, _ => default });
                    if (!read.Found || !read.Value.Span.SequenceEqual(ValueOf(key)))
                        wrong.Enqueue($"key {key}: {(read.Found ? "another value" : "absent")} from n{read.ServedBy}");
                    Interlocked.Increment(ref answers);
                }
                catch (KvException)
                {
                    // A refusal is not a wrong answer.
                }
            }
        })).ToList();
        try
        {
            var corrupt = corruption(victim);
            Eventually.Holds(() =>
            {
                var met = Sum([victim], "kvd_corruptions_total");

                // A compaction that has the table open finishes without its file. The new table is then intact, and no corruption is left to find.
                if (met == 0 && !Needs(victim, corrupt)) corrupt = corruption(victim);
                return met > 0;
            });
            var compared = Sum(cluster.Nodes, "kvd_partitions_compared_total");
            Eventually.Holds(() =>
            {
                var now = Sum(cluster.Nodes, "kvd_partitions_compared_total");
                var isWhole = Sum(cluster.Nodes, "kvd_damaged_tables") + Sum(cluster.Nodes, "kvd_partitions_halted") == 0;
                if (!isWhole || double.IsNaN(compared)) compared = now;

                // Each partition must be scrubbed several times, because one scrub may have begun before the corruption.
                return now >= compared + (4 * Partitions);
            });
            (await ReplicaContents.EqualOnAll(cluster, TimeSpan.FromSeconds(30))).Records.ShouldBe(Keys);
        }
        finally
        {
            await stop.CancelAsync();
            await Task.WhenAll(readers);
        }

        wrong.ShouldBeEmpty();
        answers.ShouldBeGreaterThan(Keys);
        foreach (var node in cluster.Nodes)
        {
            (await node.MetricAsync("kvd_different_replicas_total")).ShouldBe(0);
            node.Stop().ShouldBe(0);
            var verified = StorageCommandTests.Kvd("storage", "verify", node.DataDirectory);
            verified.ExitCode.ShouldBe(0, $"{node.Name}: {verified}");
        }
    }

    /// <summary>Returns the sum of a metric, or NaN while a node is starting and does not answer.</summary>
    private static double Sum(IEnumerable<KvdProcess> nodes, string metric) => nodes.Sum(node =>
    {
        try
        {
            return node.MetricAsync(metric).GetAwaiter().GetResult();
        }
        catch (Exception e) when (e is HttpRequestException or InvalidOperationException)
        {
            return double.NaN;
        }
    });

    private static string[] Tables(KvdProcess node) => Directory.GetFiles(Path.Combine(node.DataDirectory, "store"), "*.sst");

    /// <summary>Whether the manifest of a running node still names one of these tables.</summary>
    private static bool Needs(KvdProcess node, IReadOnlyCollection<string> tables)
    {
        var fs = new OsFileSystem();
        var directory = Path.Combine(node.DataDirectory, "store");
        try
        {
            var named = ManifestLog.Read(fs, directory, CurrentFile.Read(fs, directory)).Tables.Keys.Select(TableFormat.FileName);
            return named.Intersect(tables.Select(Path.GetFileName)).Any();
        }
        catch (IOException)
        {
            // The node was writing the manifest.
            return true;
        }
    }

    private static string[] DeleteLargest(KvdProcess node)
    {
        // A compaction may delete a table meanwhile.
        var largest = Tables(node).MaxBy(path => new FileInfo(path) is { Exists: true } file ? file.Length : 0)!;
        File.Delete(largest);
        return [largest];
    }

    private static void ChangeBit(string path, Random random)
    {
        using var file = new FileStream(path, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite | FileShare.Delete);
        var at = random.NextInt64(file.Length);
        file.Position = at;
        var changed = (byte)(file.ReadByte() ^ (1 << random.Next(8)));
        file.Position = at;
        file.WriteByte(changed);
    }

    private static byte[] KeyOf(int i) => Encoding.UTF8.GetBytes(string.Create(CultureInfo.InvariantCulture, $"key{i}"));

    private static byte[] ValueOf(int i)
    {
        var value = new byte[2_000];
        new Random(i).NextBytes(value);
        return value;
    }
}
