using KvStore.Tests.Daemon.Backup;

namespace KvStore.Tests.Systemd;

/// <summary>
/// An S3 server with HTTPS on a host's loopback interface, and the guide's encrypted remote in it. Only the /etc of
/// that host knows the server's name and its authority.
/// </summary>
internal static class HostBucket
{
    /// <summary>The directory with the server's buckets.</summary>
    public const string Storage = "/srv/s3";

    /// <summary>The host's <see cref="CurrentRclone"/>, which is not in PATH.</summary>
    public const string Rclone = "/opt/rclone";

    public const string Config = "/etc/kvd/rclone.conf";
    private const string Name = "s3.backup.test";

    public static void Start(SystemdHost host)
    {
        host.CopyIn(CurrentRclone.Require(), Rclone);
        HostCertificate.Issue(Name, host, "/etc/s3", host);
        host.Install("/etc/systemd/system/s3.service", $"""
            [Service]
            ExecStart={Rclone} serve s3 {Storage} --config /dev/null --addr 127.0.0.1:443 --auth-key dummy,dummy \
              --cert /etc/s3/fullchain.pem --key /etc/s3/privkey.pem
            """);
        host.Run($"echo 127.0.0.1 {Name} >> /etc/hosts; mkdir -p {Storage}/bucket; systemctl start s3");
        var remotes = new HowTo("back-up-and-restore.md")[Config]
            .Replace("type = s3", $"type = s3\nenv_auth = false\nendpoint = https://{Name}")
            .Replace("AWS", "Other").Replace("KEY_ID", "dummy").Replace("SECRET_KEY", "dummy")
            .Replace("BUCKET", "bucket").Replace("PASSWORD", host.Run("rclone obscure test"));
        host.Run($"install -g kvd -m 640 /dev/stdin {Config}", remotes);
        Eventually.Holds(() => host.Try($"curl -s https://{Name}").ExitCode == 0, what: "the S3 server answers");
    }
}
