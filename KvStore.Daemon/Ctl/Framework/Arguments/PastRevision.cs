using System.CommandLine;
using System.Globalization;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Framework.Arguments;

/// <summary>A place in the history of the <see cref="EtcdKeys"/>, as --at and --from name it.</summary>
/// <param name="Number">An etcd revision, or the log index of one of kvd's revisions. At least 1.</param>
/// <param name="Text">What was typed.</param>
internal sealed record PastRevision(long Number, bool IsLogIndex, string Text)
{
    public static Option<PastRevision?> Option(string name, string description) => Symbols.Word<PastRevision?>(
        name, "REVISION", $"{description}. Only for keys under {{etcd}}. A plain number is an etcd revision",
        "an etcd revision from 1, or the revision of a write that is not detached (term.index@ms.counter.nID)", IsRevision, otherwise: null);

    /// <summary>The refusal of a key or a prefix without a history.</summary>
    public static UsageException OutsideHistory(string option, byte[] key) => new(
        $"only keys under {{etcd}} have etcd revisions, and '{EscapedText.Shortened(KeyText.Display(key))}' is outside it: "
        + $"name etcd's key K as '{{etcd}}K', or leave out {option}");

    public HistoryRequest RequestFor(KeyRange keys) => new(keys, Number) { IsLogIndex = IsLogIndex };

    public override string ToString() => Text;

    public static bool IsRevision(string word, out PastRevision? value)
    {
        value = long.TryParse(word, NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? new PastRevision(number, IsLogIndex: false, word)
            : WireRevision.TryParse(word, out var revision) ? new PastRevision((long)revision.Index, IsLogIndex: true, word)
            : null;
        return value is { Number: > 0 };
    }
}
