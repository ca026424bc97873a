using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>When a member's replicas are rebuilt or come back, or why they are not: u16 node, string text, u8 refused.</summary>
/// <param name="Text">Whole sentences. Members that wait for the same reason have the same text.</param>
/// <param name="IsRefused">Whether the change is due, but a node lacks the space for it.</param>
internal readonly record struct RebuildNote(ushort Node, string Text, bool IsRefused = false)
{
    public static void Encode(ref WireWriter writer, RebuildNote note)
    {
        writer.UInt16(note.Node);
        writer.String(note.Text);
        writer.Bool(note.IsRefused);
    }

    public static RebuildNote Decode(ref WireReader reader) => new(reader.ReadUInt16(), reader.ReadString(), reader.ReadBool());
}
