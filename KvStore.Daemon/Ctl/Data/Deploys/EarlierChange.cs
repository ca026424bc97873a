using System.Text;
using KvStore.Daemon.Undo;
using KvStore.Protocol.Client;
using KvStore.Protocol.Services;

namespace KvStore.Daemon.Ctl.Data.Deploys;

/// <summary>The command that has written the values of a deploy that finds nothing to write, such as a rerun.</summary>
/// <param name="Plan">Its undo. Null if there is none.</param>
/// <param name="Obstacle">Why there is none.</param>
internal sealed record EarlierChange(UndoPlan? Plan, string Obstacle = "")
{
    private const string Changed = "; changed: ";

    /// <summary>Plans the undo of the last command under the prefix.</summary>
    public static async Task<EarlierChange> FindAsync(KvClient client, byte[] prefix, CancellationToken cancellation)
    {
        try
        {
            var planner = new UndoPlanner(
                await client.HistoryReaderAsync(cancellation),
                async keys => await client.GetManyAsync(keys, ReadOptions.Quorum, cancellation),
                (long)client.ClusterTimeMs);
            if (await planner.ListAsync(prefix) is not [var last, ..])
                return new(null, "the history lacks the command that wrote it");
            if (last.By.Message?.StartsWith("undo ", StringComparison.Ordinal) == true)
                return new(null, $"the last command, {last.Stamp.Id}, is itself an undo");
            return new(await planner.UndoAsync(last.Stamp.Id, prefix, RecordedCommand.NameOf(last.By)));
        }
        catch (KvException refusal) when (!cancellation.IsCancellationRequested)
        {
            return new(null, $"the command that wrote it has no undo: {refusal.Message}");
        }
    }

    /// <summary>
    /// Whether the command has written all that differs from the service's good values. The digests from before
    /// the command are unknown, so this goes by the names in the report. Without a plan, any change counts.
    /// </summary>
    public bool Explains(ServiceReport failure)
    {
        if (failure.Reason.Split(Changed, 2) is not [_, var rest]) return false;
        if (Plan is null) return true;
        var keys = Plan.Written.Select(step => Word(Encoding.UTF8.GetString(step.Key.Span))).ToList();
        var names = rest.Split("; ")[0].Split(", ").Where(name => name is not [.., '.', '.', '.']).Select(Word);
        return names.All(name => keys.Exists(key => key.EndsWith(name, StringComparison.Ordinal)
            || key.EndsWith($"{name}_AGE", StringComparison.Ordinal)));
    }

    /// <summary>Spells a key as --map-names does, after a separator.</summary>
    private static string Word(string name) =>
        "_" + string.Concat(name.ToUpperInvariant().Select(letter => char.IsAsciiLetterOrDigit(letter) ? letter : '_'));
}
