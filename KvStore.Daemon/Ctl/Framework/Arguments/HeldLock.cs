using System.Buffers.Text;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Framework.Arguments;

/// <summary>The lock under which a command runs, as `kvctl lock` tells `--if-held`: REVISION:KEY, with the key in base64 because it may contain NUL.</summary>
internal sealed record HeldLock(byte[] Key, WireRevision Revision)
{
    public const string Variable = "KVCTL_LOCK";
    public const string FenceVariable = "KVCTL_FENCE";

    /// <param name="keys">The keys to be written.</param>
    /// <exception cref="UsageException">There is no surrounding lock, or it cannot guard one of the keys.</exception>
    public static HeldLock For(IEnumerable<byte[]> keys, Func<string, string?> environment)
    {
        if (environment(Variable) is not { Length: > 0 } text)
            throw new UsageException($"--if-held works only inside 'kvctl lock' or 'kvctl run-once', which set {Variable}");
        if (text.Split(':') is not [var first, var second] || !WireRevision.TryParse(first, out var revision) || !Base64.IsValid(second, out var length)
            || length == 0)
            throw new UsageException($"{Variable} is not as 'kvctl lock' sets it: pass it on unchanged");
        var held = new HeldLock(Convert.FromBase64String(second), revision);

        // Keys with different tags may share a partition by chance. A script must not come to depend on that.
        foreach (var key in keys.Where(key => !KeyPartition.TagOf(key).SequenceEqual(KeyPartition.TagOf(held.Key))))
        {
            throw new UsageException($"--if-held: '{KeyText.Display(key)}' lacks the hash tag of the lock '{KeyText.Display(held.Key)}': "
                + "give both the same, as in {job}/lock and {job}/state");
        }

        return held;
    }

    /// <summary>Sends a batch that takes effect only while the lock is held. Results and errors count only the given operations.</summary>
    /// <exception cref="KvException"><see cref="KvError.ConditionFailed"/> if the lock is no longer held.</exception>
    public async Task<WriteResult[]> BatchAsync(KvClient client, WriteOperation[] operations, IdempotencyId id, CancellationToken cancellation)
    {
        WriteOperation[] guarded = [new(WriteKind.Check, Key, Condition: WriteCondition.IfRevision(Revision)), .. operations];
        try
        {
            return (await client.BatchAsync(guarded, new WriteOptions(RequestId: id), cancellation: cancellation))[1..];
        }
        catch (KvException e) when (e is { Code: KvError.ConditionFailed, Operation: 0 })
        {
            throw new KvException(e.Code, $"the lock {KeyText.Display(Key)} is no longer held", e.Outcome) { Advice = "stop: another holder may have started" };
        }
        catch (KvException e) when (e.Operation is > 0 and var place)
        {
            throw new KvException(e.Code, e.Message, e.Outcome)
            {
                Operation = (ushort)(place - 1),
                Retryable = e.Retryable,
                Advice = e.Advice,
                Missing = e.Missing,
                CurrentRevision = e.CurrentRevision,
            };
        }
    }

    public override string ToString() => $"{Revision}:{Convert.ToBase64String(Key)}";
}
