using System.Text;
using System.Text.Json;

namespace KvStore.Daemon.Ctl.Data.Input.Formats;

/// <summary>
/// Chooses the format of a file without --format. Under any name, records stay records for `import`, and NAME=VALUE
/// lines stay variables for `sync`. Otherwise the name decides, and then a first brace.
/// </summary>
internal static class InputFormats
{
    public const string Advice =
        "For other formats, give --format env, json, yaml or csv. 'kvctl put KEY - <FILE' stores a file as one value";

    public static bool HasSettings(ImportFormat? format) =>
        format is not (null or ImportFormat.Kvd or ImportFormat.Etcd or ImportFormat.Consul);

    /// <summary>Returns null for records, whose fields tell their format.</summary>
    /// <param name="head">The start of the text.</param>
    public static ImportFormat? ForImport(string path, string head) => BeginsRecords(head) ? null
        : ByName(path) ?? (head.AsSpan().TrimStart() is ['{', ..] ? ImportFormat.Json : null);

    /// <exception cref="FormatException">The text has records.</exception>
    public static ImportFormat ForSync(string path, string text)
    {
        var named = ByName(path);
        if (named == ImportFormat.Csv && text.StartsWith("sep=", StringComparison.Ordinal)) return ImportFormat.Csv;
        if (EnvironmentSettings.Begins(text)) return ImportFormat.Env;
        return !BeginsRecords(text) ? ForImport(path, text) ?? ImportFormat.Env : throw new FormatException(
            "it looks like records, which 'kvctl import' reads. If it is an object of settings, give --format json");
    }

    private static ImportFormat? ByName(string path)
    {
        var name = Path.GetFileName(path).ToLowerInvariant();
        return Path.GetExtension(name is [.. var packed, '.', 'g', 'z'] ? packed : name) switch
        {
            ".json" or ".jsonc" => ImportFormat.Json,
            ".yaml" or ".yml" => ImportFormat.Yaml,
            ".csv" or ".tsv" => ImportFormat.Csv,
            ".env" => ImportFormat.Env,
            _ => name.StartsWith(".env.", StringComparison.Ordinal) ? ImportFormat.Env : null,
        };
    }

    /// <summary>A record with a mistyped field counts, too, so that it does not become settings.</summary>
    private static bool BeginsRecords(string text)
    {
        var start = text.AsSpan().TrimStart();
        if (start is ['[', .. var items]) return items.TrimStart() is [] or ['{' or ']', ..];
        if (start is not ['{', ..]) return false;
        var head = start[..Math.Min(start.Length, SettingsFile.HeadBytes)].ToString();
        var (names, isWhole) = NamesOf(Encoding.UTF8.GetBytes(head));
        if (names.Contains("schema=kvd")) return true;
        if (names.Overlaps(["kvs", "header={}"]) && names.IsSubsetOf(["header", "header={}", "kvs", "more", "count"]))
            return true;
        return names.Contains("key")
            ? names.Count <= 3 || names.Overlaps(["value", "mod_revision"])
            : names.Contains("value") && (names.Count <= 2 || !isWhole);
    }

    /// <summary>The names of the first object in lower case, and marks for kvd's schema and etcd's header.</summary>
    private static (HashSet<string> Names, bool IsWhole) NamesOf(byte[] json)
    {
        var (names, name) = (new HashSet<string>(), "");
        var reader = new Utf8JsonReader(json, isFinalBlock: false, new JsonReaderState(JsonSettings.Options));
        try
        {
            for (var previous = JsonTokenType.None; reader.Read(); previous = reader.TokenType)
            {
                switch (reader.CurrentDepth, reader.TokenType)
                {
                    case (0, JsonTokenType.EndObject):
                        return (names, true);
                    case (1, JsonTokenType.PropertyName):
                        names.Add(name = reader.GetString()!.ToLowerInvariant());
                        break;
                    case (1, JsonTokenType.String) when name == "schema" && reader.ValueSpan.StartsWith("kvd."u8):
                        names.Add("schema=kvd");
                        break;
                    case (1, JsonTokenType.EndObject) when name == "header" && previous == JsonTokenType.StartObject:
                    case (2, JsonTokenType.PropertyName) when name == "header" && reader.ValueTextEquals("revision"u8):
                        names.Add("header={}");
                        break;
                }
            }
        }
        catch (Exception e) when (e is JsonException or InvalidOperationException)
        {
            // The reader of the format reports it.
        }

        return (names, false);
    }
}
