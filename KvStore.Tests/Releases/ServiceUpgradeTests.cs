using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Releases;

/// <summary>Services and their fallback files beside the newest release.</summary>
[Slow]
[Parallelizable]
internal sealed class ServiceUpgradeTests
{
    private const string Prefix = "{shop}/env/";

    [Test]
    public void A_service_keeps_running_and_keeps_its_file_through_an_upgrade_and_a_downgrade()
    {
        var old = new ReleaseBuild().Program;
        using var cluster = new KvdCluster(ClusterOptions.Static with { Program = old, HasFailover = true }).Start();
        var token = cluster.TokenFor("shop", Prefix);
        var file = cluster.PathOf("fallback");
        using (var released = Start(old)) Changes(released, "db-1");

        using (var service = Start(KvdBinary.Path).Prints("runs db-1\n"))
        {
            Changes(service, "db-2");
            cluster.Done("services", Prefix, "--wait", "2m");

            foreach (var node in cluster.Nodes) cluster.Restart(node, KvdBinary.Path);
            cluster.Done("services", Prefix, "--wait", "2m");

            foreach (var node in cluster.Nodes) cluster.Restart(node, old);
            Changes(service, "db-3");
            service.Out.ShouldBe("runs db-1\nruns db-2\nruns db-3\n");
        }

        StartsInAnOutage(old, "db-3");

        cluster.Start();
        using (var released = Start(old)) Changes(released, "db-4");
        StartsInAnOutage(KvdBinary.Path, "db-4");

        void StartsInAnOutage(string program, string database)
        {
            foreach (var node in cluster.Nodes) node.Kill();
            using var service = Start(program);
            Eventually.Holds(() => service.Out, text => text.Contains('\n')).ShouldBe($"runs {database}\n");
        }

        BackgroundProcess Start(string program) => new(
            $"KVCTL_ENDPOINTS={token}", program, "ctl",
            "exec", "--env", Prefix, "--restart-on-change", "--fallback", file,
            "--trial", "100ms", "--", "sh", "-c", "echo runs $DB; exec sleep 600");

        void Changes(BackgroundProcess service, string database)
        {
            cluster.DoneEventually("put", $"{Prefix}DB", database);
            service.Prints($"runs {database}\n");
            Eventually.Holds(() => File.Exists(file) && File.ReadAllText(file).Contains(database));
        }
    }
}
