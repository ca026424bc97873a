using System.Buffers.Text;
using KvStore.Daemon.Ctl.Output;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Arguments;

/// <summary>The lock under which a command runs, as `kvctl lock` tells `--if-held`: REVISION:KEY, with the key in base64 because it may contain NUL.</summary>
internal sealed record HeldLock(byte[] Key, WireRevision Revision)
{
    public const string Variable = "KVCTL_LOCK";
    public const string FenceVariable = "KVCTL_FENCE";

    /// <summary>The operation that fails a batch unless the lock is still held.</summary>
    public WriteOperation Check => new(WriteKind.Check, Key, Condition: WriteCondition.IfRevision(Revision));

    /// <param name="keys">The keys to be written.</param>
    /// <exception cref="UsageException">There is no surrounding lock, or it cannot guard one of the keys.</exception>
    public static HeldLock For(IEnumerable<ReadOnlyMemory<byte>> keys, Func<string, string?> environment)
    {
        if (environment(Variable) is not { Length: > 0 } text)
            throw new UsageException($"--if-held works only inside 'kvctl lock' or 'kvctl run-once', which set {Variable}");
        if (text.Split(':') is not [var first, var second] || !WireRevision.TryParse(first, out var revision) || !Base64.IsValid(second, out var length)
            || length == 0)
            throw new UsageException($"{Variable} is not as 'kvctl lock' sets it: pass it on unchanged");
        var held = new HeldLock(Convert.FromBase64String(second), revision);

        // Keys with different tags may share a partition by chance. A script must not come to depend on that.
        foreach (var key in keys.Where(key => !KeyPartition.TagOf(key.Span).SequenceEqual(KeyPartition.TagOf(held.Key))))
        {
            throw new UsageException($"--if-held: '{KeyText.Display(key.Span)}' lacks the hash tag of the lock '{KeyText.Display(held.Key)}': "
                + "give both the same, as in {job}/lock and {job}/state");
        }

        return held;
    }

    /// <summary>Returns the error of a write whose <see cref="Check"/> has failed.</summary>
    public CtlError Lost(KvException failure) => CtlError.Of(failure) with
    {
        Message = $"the lock {KeyText.Display(Key)} is no longer held",
        Advice = "stop working: another holder may have started",
        Current = null,
    };

    public override string ToString() => $"{Revision}:{Convert.ToBase64String(Key)}";
}
