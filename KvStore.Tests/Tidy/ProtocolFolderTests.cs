using System.Text.RegularExpressions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Tidy;

/// <summary>
/// The folders of KvStore.Protocol form no cycle. A public type keeps its released namespace in any folder, so this
/// test follows the names of types, and not the imports.
/// </summary>
internal sealed partial class ProtocolFolderTests
{
    /// <summary>A folder may use those before it.</summary>
    private static readonly string[] s_layers =
        ["Checksums", "Wire", "Messages", "Links", "Client", "Services", "Fallback", "Hosting"];

    private static readonly SourceFile[] s_files =
        [.. SourceFiles.With(".cs").Where(file => file.Project == "KvStore.Protocol")];

    private static readonly (string Name, string Folder, int Layer)[] s_types =
    [
        .. from file in s_files
           from type in Declaration().Matches(file.Text)
           select (type.Groups[1].Value, Folder().Match(file.Text).Groups[1].Value, LayerOf(file)),
    ];

    [Test]
    public void Each_folder_has_a_layer() => s_files.Where(file => LayerOf(file) < 0).ShouldBeEmpty();

    [Test]
    public void No_folder_uses_a_later_one() => s_files.SelectMany(UpwardUses).ShouldBeEmpty();

    [TestCase("Wire", "using KvStore.Protocol.Links;\nILink link;", true)]
    [TestCase("Messages", "new Client.KvClient();", true)]
    [TestCase("Messages", "using KvStore.Protocol.Client;\nthrow new KvException(); // KvClient", false)]
    public void An_upward_use_is_found(string folder, string text, bool isFound) =>
        UpwardUses(new SourceFile($"KvStore.Protocol/{folder}/X.cs", text)).Any().ShouldBe(isFound);

    private static int LayerOf(SourceFile file) => Array.IndexOf(s_layers, file.Path.Split('/')[1]);

    private static IEnumerable<string> UpwardUses(SourceFile file)
    {
        var code = CommentOrText().Replace(file.Text, "");
        var names = Name().Matches(code).Select(name => name.Value).ToHashSet();
        return
            from type in s_types
            where type.Layer > LayerOf(file)
            let isImported = names.Contains(type.Name) && code.Contains($"KvStore.Protocol.{type.Folder};")
            where isImported || code.Contains($"{type.Folder}.{type.Name}")
            select $"{file.Path} uses {type.Name}";
    }

    [GeneratedRegex(@"\n(?:public|internal)[\w ]*? (?:class|struct|interface|enum|record) ([A-Z]\w+)")]
    private static partial Regex Declaration();

    [GeneratedRegex(@"namespace KvStore\.Protocol\.([\w.]+);")]
    private static partial Regex Folder();

    [GeneratedRegex(@"//.*|(?<!\$)""[^""\n]*""")]
    private static partial Regex CommentOrText();

    [GeneratedRegex(@"(?<![\w.])[A-Z]\w+")]
    private static partial Regex Name();
}
