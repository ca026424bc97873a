using KvStore.Tests.Daemon.Config;

namespace KvStore.Tests.Systemd;

/// <summary>A certificate with an intermediate, from an authority that only the test's hosts know.</summary>
internal static class HostCertificate
{
    public const string TrustStore = "/etc/ssl/certs/ca-certificates.crt";

    /// <summary>Saves fullchain.pem and privkey.pem on a host.</summary>
    /// <param name="peers">These hosts add the authority to their trust stores.</param>
    public static void Issue(string name, SystemdHost owner, string directory, params IEnumerable<SystemdHost> peers)
    {
        using var pem = new PemFiles();
        pem.Renew(name: name);
        owner.Install($"{directory}/fullchain.pem", pem.Leaf + pem.Intermediate);
        owner.Install($"{directory}/privkey.pem", pem.Key, "600");
        foreach (var peer in peers) peer.Run($"cat >> {TrustStore}", pem.Root);
    }
}
