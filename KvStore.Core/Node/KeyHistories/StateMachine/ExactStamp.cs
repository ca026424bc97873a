using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.KeyHistories.StateMachine;

/// <summary>
/// A client counts each key that its command may write, but no history records the delete of a missing key. If one
/// entry has the whole command, its changes store the lower count. An undo then still notices a dropped change.
/// </summary>
internal static class ExactStamp
{
    /// <summary>Returns the author whom the entry's changes store.</summary>
    /// <param name="staysAbsent">Whether the history knows that a key is absent before and after the entry.</param>
    public static Author Of(Author author, WriteOperations operations, Func<byte[], bool> staysAbsent)
    {
        if (author.Stamp is not { } stamp) return author;
        var keys = new HashSet<ReadOnlyMemory<byte>>(KeyComparer.Instance);
        var changed = 0;
        foreach (var operation in operations)
        {
            if (operation.Kind is not (WriteKind.Put or WriteKind.Delete or WriteKind.Add or WriteKind.Expire))
                continue;
            var key = operation.Key.ToArray();
            var isAbsent = staysAbsent(key);

            // This is how `delete --prefix` removes a leased record, which it has not counted. The entry could then
            // have as many keys as the stamp, although another entry has more.
            if (isAbsent && operation.Condition.Kind == ConditionKind.IfRevision) return author;
            if (keys.Add(key) && !isAbsent) changed++;
        }

        if (keys.Count != stamp.Keys || changed == 0) return author;
        return author with { WriteOrigin = author.WriteOrigin with { Stamp = stamp with { Keys = changed } } };
    }
}
