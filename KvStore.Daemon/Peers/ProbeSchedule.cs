using KvStore.Core.Ring;

namespace KvStore.Daemon.Peers;

/// <summary>
/// Decides which unreached members a periodic check probes. A member is due at once, and then after 1, 2, 4 and every
/// 8 rounds. The check runs at most one round a second. It is not thread-safe.
/// </summary>
/// <param name="probesPerRound">The limit, however many members are unreached.</param>
internal sealed class ProbeSchedule(int probesPerRound)
{
    private const int LongestPauseRounds = 8;

    private Dictionary<ClusterMember, Turn> _turns = [];
    private long _round;

    /// <summary>Begins a round, and returns the members to probe. Those that are overdue the longest go first.</summary>
    /// <param name="unreached">A member that is missing here loses its backoff.</param>
    public List<ClusterMember> NextRound(IEnumerable<ClusterMember> unreached)
    {
        var first = new Turn(++_round, PauseRounds: 1);
        _turns = unreached.ToDictionary(member => member, member => _turns.GetValueOrDefault(member, first));
        var due = _turns.Where(turn => turn.Value.Round <= _round).OrderBy(turn => turn.Value.Round)
            .Take(probesPerRound).Select(turn => turn.Key).ToList();
        foreach (var member in due)
        {
            var pause = _turns[member].PauseRounds;
            _turns[member] = new Turn(_round + pause, Math.Min(2 * pause, LongestPauseRounds));
        }

        return due;
    }

    /// <summary>The round in which a member is due, and the pause that follows that probe.</summary>
    private readonly record struct Turn(long Round, int PauseRounds);
}
