using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;

namespace KvStore.Daemon.Ctl.Services.Exec;

/// <summary>
/// Makes a reading of the copies of the watches. If prefixes share a hash tag, one watch may already have a batch that
/// another lacks. The copies then only tell that it is time to read all prefixes at one moment.
/// </summary>
internal sealed class WatchedReadings(CommandEnvironment environment)
{
    private readonly bool _sharesTag = FirstRead.ShareTag(environment);
    private Reading? _whole;

    /// <summary>Whether the last read has failed, although the watches are current.</summary>
    public bool IsBehind { get; private set; }

    /// <summary>Returns null if there has been no reading of one moment yet.</summary>
    /// <exception cref="KvException">The cluster has refused the read.</exception>
    public async Task<Reading?> OfAsync(IReadOnlyList<WatchUpdate> copies, CtlContext context)
    {
        var isStale = copies.Any(copy => copy.IsStale || copy.ClusterId != copies[0].ClusterId);
        if (!_sharesTag)
        {
            return new Reading([.. copies.Select(copy => copy.Records.Values.ToArray())], isStale, copies[0].ClusterId)
            {
                IsWatched = true,
                Digests = [.. copies.Select(copy => RecordDigest.Of(copy.Records.Values))],
            };
        }

        IsBehind = !isStale;
        try
        {
            // The watches wait for the restore of a cluster that has replaced theirs. This read would not.
            var read = isStale ? null : await FirstRead.FetchAsync(environment, ReadConsistency.Quorum, true, context);
            if (read?.ClusterId == copies[0].ClusterId)
            {
                IsBehind = false;
                return _whole = read with { IsWatched = true };
            }
        }
        catch (KvException failure) when (ServiceStatus.IsOutage(failure) || failure.Code == KvError.Cancelled)
        {
            // The caller asks again.
        }

        return _whole is null ? null : _whole with { IsStale = true };
    }
}
