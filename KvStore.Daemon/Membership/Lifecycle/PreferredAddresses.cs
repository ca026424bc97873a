using System.Net;
using System.Text;
using KvStore.Core.Io;
using KvStore.Core.Ring;
using KvStore.Core.Storage;
using KvStore.Daemon.Config;
using KvStore.Protocol.Links;

namespace KvStore.Daemon.Membership.Lifecycle;

/// <summary>
/// The addresses to which a member returns after it has fallen back to an IP address: the DNS name that it has lost,
/// and its entry in cluster.members. They are only hints, which the other members probe first.
/// </summary>
internal sealed class PreferredAddresses(IFileSystem files, KvdConfig config)
{
    private const string FileName = "lost-name";

    private readonly string _path = Path.Combine(config.DataDirectory, FileName);

    /// <summary>
    /// The lost DNS name as HOST:PORT, or empty. It is stored in a file, because after `cluster join --address` it is
    /// in no setting.
    /// </summary>
    private volatile string _lostName = Stored(files, Path.Combine(config.DataDirectory, FileName));

    /// <summary>Clients may use these, whatever the members' addresses are now. Any thread.</summary>
    public IEnumerable<string> Hosts => All.Select(HostOf).OfType<string>();

    private IReadOnlyList<string> Listed => config.Cluster?.Members ?? [];

    private IEnumerable<string> All => Listed.Prepend(_lostName).Where(address => address.Length > 0).Distinct();

    /// <summary>
    /// Returns the preferred addresses that no member uses. It returns none if an operator chose this member's present
    /// address.
    /// </summary>
    public string[] CandidatesFor(ClusterMember self, Topology topology) => IsChosen(self.Address)
        ? []
        : [.. All.Except(topology.Members.Select(member => member.Address), StringComparer.OrdinalIgnoreCase)];

    /// <summary>The member's address no longer leads to it.</summary>
    public void OnMissing(string address)
    {
        if (IsName(address) && !config.IsAdvertiseGiven) Store(address);
    }

    /// <summary>The member's address leads to it.</summary>
    public void OnReached(string address)
    {
        if (IsChosen(address)) Store("");
    }

    private static string? HostOf(string address) => HostPort.TryParse(address, out var parsed) ? parsed.Host : null;

    private static bool IsName(string address) => HostOf(address) is { } host && !IPAddress.TryParse(host, out _);

    private static string Stored(IFileSystem files, string path)
    {
        try
        {
            var address = files.FileExists(path) ? Encoding.ASCII.GetString(SmallFile.Read(files, path)).Trim() : "";
            return IsName(address) ? address : "";
        }
        catch (IOException)
        {
            return "";
        }
    }

    private bool IsChosen(string address) => config.IsAdvertiseGiven || IsName(address) || Listed.Contains(address);

    private void Store(string address)
    {
        if (address == _lostName) return;
        _lostName = address;
        try
        {
            if (address.Length == 0) files.Delete(_path);
            else SmallFile.Replace(files, _path, Encoding.ASCII.GetBytes($"{address}\n"));
        }
        catch (IOException)
        {
            // A full disk must not keep the node from its new address. This process still knows the name.
        }
    }
}
