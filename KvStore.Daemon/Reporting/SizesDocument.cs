using System.Text;
using KvStore.Daemon.Measurement;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>The keys and bytes under a prefix.</summary>
internal static class SizesDocument
{
    public const string Schema = "kvd.sizes/1";

    private static Field[] Sizes =>
    [
        new("key_bytes", Shape.Integer, "the size of the keys"),
        new("value_bytes", Shape.Integer, "the size of the values, without compression"),
    ];

    public static DocumentWriter Json(SizeSurvey survey) => Folder(new DocumentWriter(Schema, ok: true), survey.Total)
        .Number("folder_count", survey.FolderCount)
        .Number("direct_keys", survey.Direct.Keys)
        .Number("direct_bytes", survey.Direct.Bytes)
        .List("folders", survey.Folders, (item, row) => Folder(item, row))
        .List("largest_keys", survey.LargestKeys, (item, row) => item
            .Bytes("key", row.Name).Number("key_bytes", row.KeyBytes).Number("value_bytes", row.ValueBytes));

    public static string Text(SizeSurvey survey)
    {
        if (survey.Total.Keys == 0) return survey.Total.Name.Length == 0 ? "There are no keys.\n" : "No key has this prefix.\n";
        var folders = new TextTable("SIZE", "KEYS", "FOLDER").Right("SIZE", "KEYS");
        var listed = survey.Folders;
        foreach (var row in listed) Add(row.Bytes, row.Keys, NameOf(row));
        var shown = listed.Aggregate(survey.Direct, (sum, row) => sum.Plus(row));
        if (survey.FolderCount > listed.Length)
            Add(survey.Total.Bytes - shown.Bytes, survey.Total.Keys - shown.Keys, $"(other folders: {HumanText.Count(survey.FolderCount - listed.Length)})");
        if (survey.Direct.Keys > 0 && listed.Length > 0) Add(survey.Direct.Bytes, survey.Direct.Keys, "(in no folder)");
        Add(survey.Total.Bytes, survey.Total.Keys, "(total)");
        var keys = new TextTable("SIZE", "LARGEST KEYS").Right("SIZE");
        foreach (var row in survey.LargestKeys) keys.Add(HumanText.Bytes((ulong)row.Bytes), NameOf(row));
        var text = new StringBuilder();
        folders.AppendTo(text);
        keys.AppendTo(text.Append('\n'));
        return $"{text}";

        void Add(long bytes, long count, string name) => folders.Add(HumanText.Bytes((ulong)bytes), HumanText.Count(count), name);
    }

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "The keys and bytes under a prefix.",
        [
            new("prefix", Shape.Bytes, "the prefix"),
            new("key_count", Shape.Integer, "the number of its keys"),
            .. Sizes,
            new("folder_count", Shape.Integer, "the number of its folders, listed or not"),
            new("direct_keys", Shape.Integer, "the number of keys without a separator after the prefix"),
            new("direct_bytes", Shape.Integer, "the size of those keys and their values"),
            new("folders", Shape.List(Shape.Object(
                [
                    new("prefix", Shape.Bytes, "the folder, with its separator"),
                    new("key_count", Shape.Integer, "its keys, at any depth"),
                    .. Sizes,
                ])),
                "the largest folders, the largest first"),
            new("largest_keys", Shape.List(Shape.Object([RecordFields.Key, .. Sizes])), "the ten largest records, the largest first"),
        ]);

    private static string NameOf(SizeRow row) => EscapedText.Shortened(KeyText.Display(row.Name));

    private static DocumentWriter Folder(DocumentWriter document, SizeRow row) =>
        document.Bytes("prefix", row.Name).Number("key_count", row.Keys).Number("key_bytes", row.KeyBytes).Number("value_bytes", row.ValueBytes);
}
