using System.ComponentModel;

namespace KvStore.Protocol.Messages;

public sealed partial record ScanRequest
{
    /// <summary>As <see cref="Check()"/>. <see cref="KvError.None"/> if nothing is wrong.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public KvError Check(out string message) => LegacyCheck.Split(Check(), out message);
}

public readonly ref partial struct GetRequestView
{
    /// <summary>As <see cref="Check()"/>. <see cref="KvError.None"/> if nothing is wrong.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public KvError Check(out string message) => LegacyCheck.Split(Check(), out message);
}

public readonly ref partial struct WriteRequestView
{
    /// <summary>As <see cref="Check()"/>. <see cref="KvError.None"/> if nothing is wrong.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public KvError Check(out string message) => LegacyCheck.Split(Check(), out message);
}

public readonly ref partial struct WriteOperationView
{
    /// <inheritdoc cref="ExpiryMs"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public ulong TtlMs => ExpiryMs;
}

internal static class LegacyCheck
{
    public static KvError Split(RequestFault? fault, out string message)
    {
        message = fault?.Message ?? "";
        return fault?.Code ?? KvError.None;
    }
}
