using KvStore.Core.Io;
using KvStore.Daemon.Commands;
using KvStore.Tests.Processes;
using KvStore.Tests.Processes.Tools;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Releases;

/// <summary>`kvd storage convert` on directories that the real build of format 0 has written.</summary>
[TestFixture]
[FixtureLifeCycle(LifeCycle.InstancePerTestCase)]
[Parallelizable]
internal sealed class ConvertTests : IDisposable
{
    private readonly Release _release = new(Release.First);

    private string Target => _release.PathOf("new.snapshot");

    private List<StoredValue> Converted => Format0Files.RecordsOf(File.ReadAllBytes(Target));

    [Test]
    public void Every_acknowledged_record_arrives_with_its_expiry_and_no_file_changes()
    {
        File.Delete(_release.PathOf("n2/lock"));
        var before = _release.Fingerprint();
        Convert("n3 n2 n1").ShouldBe((0, ""));
        Converted.ShouldBe(_release.Acknowledged);
        Converted.ShouldContain(record => record.ExpiresAtMs > 0);
        _release.Fingerprint().ShouldBe(before);
    }

    [TestCase("n1 n2", "n3")]
    [TestCase("n1 n3", "n2")]
    [TestCase("n2 n3", "n1")]
    public void Two_of_three_directories_have_every_committed_record(string nodes, string missing)
    {
        var (status, said) = Convert(nodes);
        status.ShouldBe(0, said);
        said.ShouldContain($"the directory of {missing} is missing");
        Converted.ShouldBe(missing == "n1" ? _release.Committed : _release.Acknowledged);
    }

    [Test]
    public void One_directory_is_converted_only_on_request()
    {
        var (status, said) = Convert("n1");
        status.ShouldBe(70);
        said.ShouldContain("--partial");
        Directory.GetFiles(_release.Root, "new.*").ShouldBeEmpty();

        (status, said) = Convert("n1", partial: true);
        status.ShouldBe(0, said);
        said.ShouldContain("16 of 16 partitions may lack committed records");
        Converted.ShouldBe(_release.Acknowledged);
    }

    [Test]
    public void Corruption_in_one_directory_costs_no_committed_record(
        [Values("n1", "n2", "n3")] string node,
        [Values("identity", "cluster", "CURRENT", "MANIFEST-*", "*.sst", "*.wal")] string files, [Values] bool isDeleted)
    {
        foreach (var file in Directory.GetFiles(_release.PathOf(node), files, SearchOption.AllDirectories))
        {
            if (isDeleted) File.Delete(file);
            else StorageCommandTests.Flip(file, 20);
        }

        var (status, said) = Convert("n1 n2 n3");
        status.ShouldBe(0, said);

        // The fast write needs the log of n1, but not its tables.
        Converted.ShouldBe(node == "n1" && files is not ("cluster" or "*.sst") ? _release.Committed : _release.Acknowledged);
    }

    [Test]
    public void The_tables_of_the_lagging_node_and_the_log_of_another_are_enough()
    {
        DeleteTables("n1", "n2");
        var (status, said) = Convert("n1 n2 n3");
        status.ShouldBe(0, said);
        said.ShouldContain("the table is missing");
        Converted.ShouldBe(_release.Acknowledged);
    }

    [Test]
    public void Without_any_tables_only_a_partial_snapshot_is_possible()
    {
        DeleteTables("n1", "n2", "n3");
        Convert("n1 n2 n3").Status.ShouldBe(70);
        var (status, said) = Convert("n1 n2 n3", partial: true);
        status.ShouldBe(0, said);
        said.ShouldContain("none of its replicas can be read");
        Converted.ShouldBeSubsetOf(_release.Acknowledged);
    }

    [TestCase("n1 n2 n1/", "are both of the node n1")]
    [TestCase("n1 n2 n4", "is not the data directory of a node")]
    public void Wrong_directories_are_refused(string nodes, string reason)
    {
        var (status, said) = Convert(nodes);
        status.ShouldBe(64);
        said.ShouldContain(reason);
    }

    [TestCase("n1/wal/new.snapshot", "must stay unchanged")]
    [TestCase("records.jsonl", "exists already")]
    public void A_wrong_target_is_refused(string target, string reason)
    {
        var (status, said) = Convert("n1 n2 n3", to: _release.PathOf(target));
        status.ShouldBe(64);
        said.ShouldContain(reason);
    }

    [Test]
    public void A_directory_of_a_later_format_needs_no_conversion()
    {
        using var later = new Release(Release.Compatible.First());
        var (status, said) = Convert($"n1 n2 {later.PathOf("n3")}");
        status.ShouldBe(64);
        said.ShouldContain("needs no conversion");
    }

    [Test]
    public void A_running_node_is_detected()
    {
        using var running = new OsFileSystem().Lock(_release.PathOf("n2/lock"));
        var (status, said) = Convert("n1 n2 n3");
        status.ShouldBe(74);
        said.ShouldContain("is a kvd running");
    }

    public void Dispose() => _release.Dispose();

    private void DeleteTables(params string[] nodes)
    {
        foreach (var file in nodes.SelectMany(node => Directory.GetFiles(_release.PathOf(node), "*.sst", SearchOption.AllDirectories))) File.Delete(file);
    }

    private (int Status, string Said) Convert(string nodes, bool partial = false, string? to = null)
    {
        using var errors = new StringWriter();
        return (ConvertCommand.Run([.. nodes.Split(' ').Select(_release.PathOf)], to ?? Target, partial, json: false, TextWriter.Null, errors),
            errors.ToString());
    }
}
