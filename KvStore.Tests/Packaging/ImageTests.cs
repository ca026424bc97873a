using KvStore.Tests.Processes;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using NUnit.Framework.Interfaces;
using Shouldly;

namespace KvStore.Tests.Packaging;

/// <summary>The container image and compose.yaml under podman, with the commands of docs/how-to/run-in-containers.md.</summary>
[TestFixture]
[Parallelizable]
[Slow]
internal sealed class ImageTests
{
    private const string Compose = "podman-compose -p kvd -f compose.yaml -f limits.yaml";
    private const string Ctl = "podman exec kvd_kvd1_1 kvctl";
    private const string Addresses = "podman inspect -f '{{.NetworkSettings.Networks.kvd_default.IPAddress}}' kvd_kvd1_1 kvd_kvd2_1 kvd_kvd3_1";

    private ContainerEngine? _engine;
    private string _archive = null!;
    private string _image = null!;

    private Shell Host => _engine!.Shell;

    [OneTimeSetUp]
    public void LoadImage()
    {
        if (File.Exists($"{KvdBinary.Path}.dll")) Assert.Ignore("the image needs a native kvd: run ./build.sh test --slow");
        if (ContainerEngine.BlockedReason() is { } reason) Assert.Ignore(reason);
        _engine = new ContainerEngine();
        _image = $"localhost/kvd:{Shell.Local.Run("packaging/version.sh")}";
        _archive = Shell.Local.Run($"packaging/build-image.sh '{KvdBinary.Path}' {_engine.Home}");
        File.Copy(Path.Combine(SourceFiles.Root, "packaging/compose.yaml"), Path.Combine(_engine.Home, "compose.yaml"));
        Host.Run($"podman pull docker-archive:{_archive}");
    }

    [TearDown]
    public void RemoveContainers()
    {
        if (TestContext.CurrentContext.Result.Outcome.Status == TestStatus.Failed)
            TestContext.Out.WriteLine(Host.Try("for id in $(podman ps -aq); do podman logs --tail 30 $id 2>&1; done").Out);
        Host.Run("podman rm --all --force --time 0");
    }

    [OneTimeTearDown]
    public void StopEngine() => _engine?.Dispose();

    [Test]
    public void Another_build_has_the_same_bytes()
    {
        var again = Shell.Local.Run($"umask 077; TZ=Asia/Tokyo packaging/build-image.sh '{KvdBinary.Path}' {_engine!.Home}/again");
        Shell.Local.Run($"cmp {_archive} {again}");
    }

    [Test]
    public void The_archive_is_also_an_OCI_layout()
    {
        var podman = $"podman --root {_engine!.Home}/oci --runroot /run/oci";
        Host.Run($"{podman} pull oci-archive:{_archive}");
        Host.Run($"{podman} image inspect -f '{{{{.ManifestType}}}} {{{{.User}}}}' {_image}")
            .ShouldBe("application/vnd.oci.image.manifest.v1+json 65532:65532");
    }

    [Test]
    public void Three_containers_form_a_cluster_and_keep_its_data_at_new_addresses()
    {
        Host.Run($"(umask 077 && podman run --rm --entrypoint kvctl {_image} cluster new-secret > cluster.secret); chown 65532 cluster.secret");
        Host.Run($"{Compose} up -d");
        Host.Run($"{Ctl} cluster status --wait 90s");
        Host.Run("grep Uid: /proc/$(podman inspect -f '{{.State.Pid}}' kvd_kvd1_1)/status").ShouldBe("Uid:\t65532\t65532\t65532\t65532");
        var connect = Host.Try($"{Ctl} token create shop --all-keys --json").Json.GetProperty("connect").GetString();
        var client = $"podman run --rm -i --network kvd_default --no-healthcheck -e KVCTL_ENDPOINTS='{connect}' --entrypoint kvctl {_image}";
        Host.Run($$"""seq 200 | sed 's/.*/{"key": "k&", "value": "v&"}/' | {{client}} import -""");
        var records = Host.Run($"{client} export");
        records.Split('\n').Length.ShouldBe(200);
        var addresses = Host.Run(Addresses).Split('\n');

        // This removes the containers, so only the volumes remain.
        Host.Run($"{Compose} down");
        Host.Run($"{Compose} up -d");
        Host.Run(Addresses).Split('\n').Zip(addresses).ShouldAllBe(pair => pair.First != pair.Second);
        Host.Run($"{Ctl} cluster status --wait 90s");
        Host.Run($"{client} export").ShouldBe(records);

        // The health check is about this node, and not about the others.
        Host.Run("podman stop kvd_kvd3_1");
        Host.Run("podman inspect -f '{{.State.ExitCode}}' kvd_kvd3_1").ShouldBe("0");
        Host.Run("podman healthcheck run kvd_kvd1_1");
        Host.Run("podman stop kvd_kvd2_1");
        Host.Try("podman healthcheck run kvd_kvd1_1").Out.ShouldBe("unhealthy\n");
    }

    [Test]
    public void A_development_cluster_serves_the_host()
    {
        const string Ports = "-p 127.0.0.1:7400:7400 -p 127.0.0.1:7402:7402";
        Host.Run($"podman run -d --name dev {Ports} -e KVCTL_ENDPOINTS=127.0.0.1:7400 {_image} dev --listen 0.0.0.0:7400 --insecure");
        Host.Run("podman exec dev kvctl cluster status --wait 60s");
        Host.Run($"'{KvdBinary.Ctl}' put hello world");
        Host.Run("podman exec dev kvctl get hello").ShouldBe("world");
        Host.Run("curl -fsS --noproxy '*' http://127.0.0.1:7402/v1/keys/hello").ShouldBe("world");
        Host.Run("podman healthcheck run dev");
    }
}
