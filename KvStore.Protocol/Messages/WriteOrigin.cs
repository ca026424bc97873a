using System.Diagnostics.CodeAnalysis;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// Whether a program or a person makes a write. The client declares it, and it grants no right. The history of manual
/// changes records only the writes of people.
/// </summary>
internal readonly record struct WriteOrigin
{
    private WriteOrigin(string message) => Message = message;

    /// <summary>A program makes the write. This is the default.</summary>
    public static WriteOrigin Program => default;

    [MemberNotNullWhen(true, nameof(Message))]
    public bool IsManual => Message is not null;

    /// <summary>The note of a manual change, such as a commit id. It may be empty. Null for a program.</summary>
    public string? Message { get; }

    /// <summary>The command to which a manual write belongs. Null if it has no undo.</summary>
    public ChangeStamp? Stamp { get; init; }

    /// <summary>The message, and after a NUL the stamp.</summary>
    public string Note => Stamp is { } stamp ? $"{Message}\0{stamp}" : Message ?? "";

    public static WriteOrigin OfNote(string note) =>
        note.LastIndexOf('\0') is >= 0 and var end && ChangeStamp.Parse(note[(end + 1)..]) is { } stamp
            ? new WriteOrigin(note[..end]) { Stamp = stamp }
            : new WriteOrigin(note);

    /// <summary>A person makes the write.</summary>
    public static WriteOrigin Manual(string message = "") => new(message);

    /// <summary>
    /// Writes u8 1 = manual, and then the note. It belongs at the end of a frame or an element.
    /// </summary>
    public void Encode(ref WireWriter writer)
    {
        writer.Bool(IsManual);
        if (IsManual) writer.String(Note);
    }

    public static WriteOrigin Decode(ref WireReader reader) => reader.ReadBool() ? OfNote(reader.ReadString()) : Program;
}
