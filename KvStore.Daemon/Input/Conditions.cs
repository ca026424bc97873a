using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Input;

/// <summary>Parses the condition of a compare-and-swap: a revision or a version.</summary>
internal static class Conditions
{
    public const string Expected = "a revision (term.index@ms.counter.nID) or a version (term.index)";

    public static bool TryParse(string word, out WriteCondition condition)
    {
        condition = WriteCondition.None;
        if (WireRevision.TryParse(word, out var revision)) condition = WriteCondition.IfRevision(revision);
        else if (WireRevision.TryParseVersion(word, out var term, out var index)) condition = WriteCondition.IfVersion(term, index);
        return condition != WriteCondition.None;
    }
}
