using KvStore.Daemon.Measurement;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>The keys and bytes under a prefix.</summary>
internal static class SizesDocument
{
    public const string Schema = "kvd.sizes/1";

    private static readonly Fields<SizeRow> s_sizes = new Fields<SizeRow>()
        .Add("key_bytes", Shape.Integer, row => row.KeyBytes, "the size of the keys")
        .Add("value_bytes", Shape.Integer, row => row.ValueBytes, "the size of the values, without compression");

    private static readonly Fields<SizeRow> s_folder = new Fields<SizeRow>()
        .Add("prefix", Shape.Bytes, row => row.Name, "the folder, with its separator")
        .Add("key_count", Shape.Integer, row => row.Keys, "its keys, at any depth")
        .Include(s_sizes, row => row);

    private static readonly Fields<SizeRow> s_key = new Fields<SizeRow>()
        .Add("key", Shape.Bytes, row => row.Name, "the key")
        .Include(s_sizes, row => row);

    private static readonly Fields<SizeSurvey> s_fields = new Fields<SizeSurvey>()
        .Add("prefix", Shape.Bytes, survey => survey.Total.Name, "the prefix")
        .Add("key_count", Shape.Integer, survey => survey.Total.Keys, "the number of its keys")
        .Include(s_sizes, survey => survey.Total)
        .Add("folder_count", Shape.Integer, survey => survey.FolderCount,
            "the number of its folders, including unlisted ones")
        .Add("direct_keys", Shape.Integer, survey => survey.Direct.Keys,
            "the number of keys without a separator after the prefix")
        .Add("direct_bytes", Shape.Integer, survey => survey.Direct.Bytes, "the size of those keys and their values")
        .Add("folders", s_folder.List, survey => survey.Folders, "the largest folders, the largest first")
        .Add("largest_keys", s_key.List, survey => survey.LargestKeys, "the ten largest records, the largest first");

    public static DocumentWriter Json(SizeSurvey survey) => s_fields.Json(Schema, survey);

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
        return $"{folders}\n{keys}";

        void Add(long bytes, long count, string name) => folders.Add(HumanText.Bytes((ulong)bytes), HumanText.Count(count), name);
    }

    public static string JsonSchema() => s_fields.JsonSchema(Schema, "The keys and bytes under a prefix.");

    private static string NameOf(SizeRow row) => EscapedText.Shortened(KeyText.Display(row.Name));
}
