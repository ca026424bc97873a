using KvStore.Core.Node.StateMachine;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Leases.StateMachine;

/// <summary>
/// Keeps writes from breaking a held lock. It judges the entries with <see cref="EntryHeader.GuardsLocks"/>
/// (docs/decisions/025-watches-and-leases.md).
/// </summary>
internal static class LockGuard
{
    public static bool ChangesRecord(in WriteOperationView operation) =>
        operation.Kind != WriteKind.Check && !operation.IsOnLease;

    /// <summary>Whether an operation is the check by which a holder makes sure of its lock.</summary>
    public static bool IsHolderCheck(in WriteOperationView operation) =>
        operation is { Kind: WriteKind.Check, ConditionKind: ConditionKind.IfRevision or ConditionKind.IfVersion };

    /// <summary>Returns the position of the first operation that would break a lock, or null.</summary>
    public static int? FirstBreach(
        WriteOperations operations, PlannedRecords records, Func<ulong, PlannedLease> leaseOf)
    {
        var position = -1;
        foreach (var operation in operations)
        {
            position++;
            if (ChangesRecord(operation)
                && records.FindStored(operation.Key.ToArray(), maxValueBytes: 0) is { Lease: not 0 and var lease }
                && leaseOf(lease).Locks(operation.Key) && !IsOfHolder(operations, operation, lease))
                return position;
            if (records.NeedsDisk) break;
        }

        return null;
    }

    /// <summary>
    /// A condition on the write itself is no proof, because each tool that reads before it writes has one. The
    /// holder's check allows only a delete: a put without the lease would leave a record that blocks the lock for good.
    /// </summary>
    private static bool IsOfHolder(WriteOperations operations, in WriteOperationView change, ulong lease)
    {
        foreach (var operation in operations)
        {
            if (operation.Lease == lease) return true;
            if (change.Kind == WriteKind.Delete && IsHolderCheck(operation) && operation.Key.SequenceEqual(change.Key))
                return true;
        }

        return false;
    }
}
