using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Diagnose.Doctor;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Diagnose;

/// <summary>What is read from the system's files, here from copies of them.</summary>
internal sealed class HostFactsTests
{
    private string _root = "";

    [SetUp]
    public void Create()
    {
        _root = Directory.CreateTempSubdirectory("kvd-host-").FullName;
        Write("lib/systemd/system/kvd.service", "");
        Write("proc/mounts", "/dev/sda1 / ext4 rw 0 0\n/dev/sdb1 /var/lib/kvd xfs rw 0 0\ntmpfs /var/lib/kvd2 tmpfs rw 0 0\n");
        Write("proc/meminfo", "MemTotal:        2048 kB\nMemFree:  1 kB\n");
        Write("proc/self/cmdline", "kvd\0run\0");
        Write("proc/17/cmdline", "/usr/bin/kvd\0dev\0");
        Write("proc/42/cmdline", "/usr/bin/kvd\0run\0--name\0n1\0");
        Write("proc/42/status", "Name:\tkvd\nVmSwap:\t   12 kB\n");
        Write(
            "proc/42/limits",
            "Limit                     Soft Limit           Hard Limit           Units     \nMax open files            1024                 4096               "
            + "  files     \n");
    }

    [TearDown]
    public void Delete() => Directory.Delete(_root, recursive: true);

    [Test]
    public void A_host_is_read_from_the_files_of_its_system()
    {
        var host = HostFacts.Read(_root);
        (host.HasService, host.StartsAtBoot, host.IsConfigurationValid).ShouldBe((true, false, true));
        (host.DataDirectory, host.FileSystem, host.MemoryBytes).ShouldBe(("/var/lib/kvd", "xfs", 2048 * 1024));
        host.Node.ShouldBe(new NodeProcess(12 * 1024, 4096));
    }

    [TestCase("0::/system.slice/kvd.service", "system.slice/kvd.service/memory.max")]
    [TestCase("0::/system.slice/kvd.service", "system.slice/memory.high")]
    [TestCase("0::/", "memory.max")]
    [TestCase("5:cpu:/\n4:memory:/kvd", "memory/kvd/memory.limit_in_bytes")]
    public void A_small_limit_of_the_cgroup_is_too_little_memory(string groups, string file)
    {
        Write("proc/42/cgroup", $"{groups}\n");
        Write($"sys/fs/cgroup/{file}", "max\n");
        Diagnosis.Of(HostFacts.Read(_root)).ShouldNotContain(complaint => complaint.What.Contains("cgroup"));
        Write($"sys/fs/cgroup/{file}", "536870912\n");
        Diagnosis.Of(HostFacts.Read(_root)).ShouldContain(complaint => complaint.What == "The cgroup of kvd allows only 512.0 MiB of memory");
    }

    [Test]
    public void A_cgroup_that_only_throttles_sets_no_hard_limit()
    {
        Write("proc/42/cgroup", "0::/kvd\n");
        Write("sys/fs/cgroup/kvd/memory.high", "128\n");
        Write("sys/fs/cgroup/memory.max", "4096\n");
        MemoryLimit.OfCgroups($"{_root}/proc/42", _root).ShouldBe(128);
        MemoryLimit.OfCgroups($"{_root}/proc/42", _root, isHard: true).ShouldBe(4096);
    }

    [Test]
    public void A_service_that_is_enabled_starts_at_boot()
    {
        Write("etc/systemd/system/multi-user.target.wants/other.service", "");
        File.CreateSymbolicLink(Path.Combine(_root, "etc/systemd/system/multi-user.target.wants/kvd.service"), "/lib/systemd/system/kvd.service");
        HostFacts.Read(_root).StartsAtBoot.ShouldBeTrue();
    }

    [Test]
    public void An_instance_of_the_template_unit_is_checked_with_its_own_files()
    {
        Write("etc/systemd/system/multi-user.target.wants/kvd-snapshot.service", "");
        File.CreateSymbolicLink(Path.Combine(_root, "etc/systemd/system/multi-user.target.wants/kvd@2.service"), "/lib/systemd/system/kvd@.service");
        var host = HostFacts.Read(_root);
        (host.Unit, host.StartsAtBoot, host.DataDirectory, host.FileSystem).ShouldBe(("kvd@2", true, "/var/lib/kvd-2", "ext4"));
        Write("etc/default/kvd-2", "KVD_NETWORK__LISTEN=nowhere\n");
        HostFacts.Read(_root).IsConfigurationValid.ShouldBeFalse();
    }

    [Test]
    public void A_configuration_that_would_stop_the_next_start_is_noticed()
    {
        Write("etc/kvd/kvd.conf", "[node]\nnam = x\n");
        HostFacts.Read(_root).IsConfigurationValid.ShouldBeFalse();
    }

    [Test]
    public void A_host_without_the_package_and_without_a_node_is_not_judged()
    {
        File.Delete(Path.Combine(_root, "lib/systemd/system/kvd.service"));
        Diagnosis.Of(HostFacts.Read(_root)).ShouldBeEmpty();
    }

    private void Write(string path, string text)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(Path.Combine(_root, path))!);
        File.WriteAllText(Path.Combine(_root, path), text);
    }
}
