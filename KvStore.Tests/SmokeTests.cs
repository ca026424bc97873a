using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests;

/// <summary>The only real cluster of the short tier, which runs it on the managed build.</summary>
[Parallelizable]
[RunsFirst]
internal sealed class SmokeTests
{
    private const int ConditionFailed = 4;

    [Test]
    public void A_record_a_lock_and_a_watch_survive_the_loss_of_their_primary()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover).With("{app}/k", "before");
        using var watch = Start("watch", "{app}/k").Prints("before");
        using var holder = Start("lock", "{app}/lock", "--ttl", "2m", "--", "sh", "-c", "echo holding; read line");
        holder.Prints("holding");

        cluster[Run("explain", "{app}/k", "--json").Json.GetProperty("primary").GetString()!].Kill();
        KvdCluster.Retry(() => cluster.Endpoints, "get", "{app}/k", "--quorum").Out.ShouldBe("before\n");
        KvdCluster.Retry(() => cluster.Endpoints, "put", "{app}/k", "after");
        watch.Prints("after");

        Run("lock", "{app}/lock", "--wait", "0s", "--", "true").ExitCode.ShouldBe(ConditionFailed);
        holder.Type("\n");
        holder.End().ExitCode.ShouldBe(0);
        Run("lock", "{app}/lock", "--", "echo", "next").Out.ShouldBe("next\n");

        BackgroundProcess Start(params string[] words) => BackgroundProcess.Kvctl(cluster.Endpoints, words);

        ProcessResult Run(params string[] words) => Kvctl.Run(cluster.Endpoints, ["--timeout", "30s", .. words]);
    }
}
