using KvStore.Tests.Tidy;

namespace KvStore.Tests.Storage;

/// <summary>The worked examples of docs/reference/storage-format.md.</summary>
internal static class DocumentedFormat
{
    /// <summary>The first example behind a heading.</summary>
    public static string Example(string heading)
    {
        var section = File.ReadAllText(Path.Combine(SourceFiles.Root, "docs/reference/storage-format.md")).Split($"# {heading}\n")[1];
        return section.Split("```hex\n")[1].Split("```")[0];
    }

    /// <summary>Bytes as the examples show them: sixteen on each line, behind their offset.</summary>
    public static string Dump(byte[] bytes) =>
        string.Concat(bytes.Chunk(16).Select((line, i) => $"{i * 16:x4}: {string.Join(' ', line.Select(b => $"{b:x2}"))}\n"));
}
