using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>A token or a certificate expires soon, or has expired. <code>string what, string advice</code></summary>
/// <param name="What">A sentence without the full stop. For a token, it is the same on all nodes.</param>
/// <param name="Advice">Sentences.</param>
internal sealed record ExpiryWarning(string What, string Advice)
{
    public const int MaxCount = 16;

    public static void Encode(ref WireWriter element, ExpiryWarning warning)
    {
        element.String(warning.What);
        element.String(warning.Advice);
    }

    public static ExpiryWarning Decode(ref WireReader element) => new(element.ReadString(), element.ReadString());
}
