using System.Text;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>How the author of a change was authenticated.</summary>
internal enum AuthorKind : byte
{
    /// <summary>The change is older than the history, or its node did not know the history's policy yet.</summary>
    Unknown = 0,

    /// <summary>A client of an open cluster.</summary>
    Anonymous = 1,

    /// <summary>A client with a token.</summary>
    Token = 2,

    /// <summary>An operator at the local socket of a node.</summary>
    LocalOperator = 3,

    /// <summary>An operator who has connected over the network with the cluster's secret.</summary>
    RemoteOperator = 4,
}

/// <summary>Who has made a change, as the server has determined it.</summary>
/// <param name="Kind">How the author was authenticated.</param>
/// <param name="Name">The name of the token, or the login user of an operator. It may be empty.</param>
/// <param name="Host">The client's IP address. For a local operator, the name of the node.</param>
internal sealed record Author(AuthorKind Kind, string Name, string Host)
{
    /// <summary>Longer names are cut off.</summary>
    private const int MaxChars = 64;

    public const int MaxMessageBytes = 200;

    /// <summary>Set in the first encoded byte of a manual change's author.</summary>
    public const byte ManualFlag = 0x80;

    public static Author Unknown { get; } = new(AuthorKind.Unknown, "", "");

    public WriteOrigin WriteOrigin { get; init; }

    public bool IsManual => WriteOrigin.IsManual;

    /// <inheritdoc cref="WriteOrigin.Message"/>
    public string? Message => WriteOrigin.Message;

    /// <inheritdoc cref="WriteOrigin.Stamp"/>
    public ChangeStamp? Stamp => WriteOrigin.Stamp;

    /// <summary>The name of the token, or empty.</summary>
    public string TokenName => Kind == AuthorKind.Token ? Name : "";

    /// <summary>Returns one line for people, such as "deploy from 10.0.0.7" or "operator (admin) on n2".</summary>
    public override string ToString() => Utf8Text.Display(Encoding.UTF8.GetBytes(Kind switch
    {
        AuthorKind.Anonymous => $"anonymous from {Host}",
        AuthorKind.Token => $"{Name} from {Host}",
        AuthorKind.LocalOperator => $"operator ({Name}) on {Host}",
        AuthorKind.RemoteOperator => $"operator {(Name.Length > 0 ? $"({Name}) " : "")}from {Host}",
        _ => "unknown",
    }));

    /// <summary>u8 kind, string name, string host, and with <see cref="ManualFlag"/> string note.</summary>
    public void Encode(ref WireWriter writer)
    {
        writer.UInt8((byte)((byte)Kind | (IsManual ? ManualFlag : 0)));
        writer.String(Name.Length > MaxChars ? Name[..MaxChars] : Name);
        writer.String(Host.Length > MaxChars ? Host[..MaxChars] : Host);
        if (WriteOrigin.IsManual) writer.String(WriteOrigin.Note);
    }

    public static Author Decode(ref WireReader reader)
    {
        var kind = reader.ReadUInt8();
        return new((AuthorKind)(kind & ~ManualFlag), reader.ReadString(), reader.ReadString())
        {
            WriteOrigin = (kind & ManualFlag) == 0 ? WriteOrigin.Program : WriteOrigin.OfNote(reader.ReadString()),
        };
    }
}
