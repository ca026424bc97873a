using System.Text.RegularExpressions;
using System.Xml.Linq;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Tidy;

/// <summary>The dependency direction of docs/internals/layers.md, read from the project files and the names that the source uses.</summary>
internal sealed partial class LayeringTests
{
    private static readonly Dictionary<string, string[]> ProjectsSeen = new()
    {
        ["KvStore.Protocol"] = [],
        ["KvStore.Client.Hosting"] = ["KvStore.Protocol"],
        ["KvStore.Core"] = ["KvStore.Protocol"],
        ["KvStore.Daemon"] = ["KvStore.Core", "KvStore.Protocol"],
        ["KvStore.Kvctl"] = ["KvStore.Core", "KvStore.Protocol"],
    };

    /// <summary>
    /// Each layer, and the layers that it may name beside itself. A layer is a namespace below KvStore; the longest prefix that fits counts.
    /// A layer may name only those that are listed before it, so there is no cycle.
    /// </summary>
    private static readonly (string Name, string[] Sees)[] Layers =
    [
        ("Protocol.Checksums", []),
        ("Protocol", ["Protocol.Checksums"]),
        ("Protocol.Hosting", ["Protocol"]),
        ("Core.Primitives", []),
        ("Core.Health", ["Protocol"]),
        ("Core.Rollouts", ["Protocol"]),
        ("Core.SnapshotFiles", ["Protocol", "Protocol.Checksums"]),
        ("Core.Timelines", ["Protocol"]),
        ("Core.WriteBack", []),
        ("Core.Io", ["Protocol", "Core.WriteBack"]),
        ("Core.Storage", ["Core.Primitives", "Core.Io", "Protocol.Checksums"]),
        ("Core.Ring", ["Core.Primitives", "Core.Health", "Protocol"]),
        ("Core.Raft", ["Core.Primitives"]),
        ("Core.Node.Runtime", NodeLayers()),
        ("Core.Node.DataDirectory", NodeLayers("Runtime")),
        ("Core.Node.StateMachine", NodeLayers("Runtime")),
        ("Core.Node.Etcd", NodeLayers("Runtime", "StateMachine")),
        ("Core.Node.Replicas", NodeLayers("Runtime", "StateMachine")),
        ("Core.Node.Snapshots", NodeLayers("Runtime", "StateMachine", "Replicas")),
        ("Core.Node.Scrub", NodeLayers("Runtime", "StateMachine", "Replicas")),
        ("Core.Node.Recovery", NodeLayers("Runtime", "DataDirectory", "StateMachine", "Replicas")),
        ("Core.Node.Cluster", NodeLayers("Runtime", "DataDirectory", "Replicas", "Snapshots")),
        ("Core.Node.Gc", NodeLayers("Runtime", "StateMachine", "Replicas", "Cluster")),
        ("Core.Node.Retention", NodeLayers("Runtime", "StateMachine", "Replicas", "Cluster")),
        ("Core.Node.Requests", NodeLayers("Runtime", "StateMachine", "Etcd", "Replicas", "Cluster", "Gc", "Scrub")),
        ("Core.Node", AllNodeLayers),
        ("Core.Conversion", NodeLayers("DataDirectory")),
        ("Daemon.Notation", []),
        ("Daemon.Config", [.. Shared, "Daemon.Notation"]),
        ("Daemon.Systemd", []),
        ("Daemon.Measurement", [.. Shared]),
        ("Daemon.Reporting", [.. Shared, "Daemon.Measurement"]),
        ("Daemon.Input", [.. Shared, "Daemon.Notation", "Daemon.Reporting"]),
        ("Daemon.Backup", [.. Shared, "Daemon.Config", "Daemon.Reporting"]),
        ("Daemon.Undo", [.. Shared, "Daemon.Reporting"]),
        ("Daemon.Ctl", [.. Shared, .. Daemon("Notation", "Config", "Systemd", "Measurement", "Reporting", "Input", "Backup", "Undo")]),
        ("Daemon.Kvctl", ["Daemon.Ctl"]),
        ("Daemon.Diagnostics", ServerLayers("Reporting")),
        ("Daemon.Framing", ServerLayers()),
        ("Daemon.Peers", ServerLayers("Framing")),
        ("Daemon.Listeners", ServerLayers("Reporting", "Framing", "Peers")),
        ("Daemon.Membership", ServerLayers("Reporting", "Diagnostics", "Peers")),
        ("Daemon.Api", [.. ServerLayers("Reporting", "Input", "Undo", "Listeners"), "Protocol.Checksums"]),
        ("Daemon.Etcd", ServerLayers("Listeners")),
        ("Daemon.Hosting", ServerLayers("Reporting", "Backup", "Diagnostics", "Framing", "Peers", "Listeners", "Api", "Etcd", "Membership")),
        ("Daemon.Commands", ServerLayers("Reporting", "Input", "Backup", "Ctl", "Diagnostics", "Membership", "Hosting")),
        ("Daemon", ["Daemon.Ctl", "Daemon.Commands"]),
    ];

    /// <summary>The node's context holds the transport, and the transport uses the context's fair queues. So the two folders are one layer.</summary>
    private static readonly Dictionary<string, string> SameLayer = new() { ["Core.Node.Transport"] = "Core.Node.Runtime" };

    /// <summary>The folders of the features. In Core, each subfolder belongs to the layer of its name.</summary>
    private static readonly string[] Features =
    [
        .. "Backup Etcd FastWrites KeyHistories Leases ServiceReports Tracing Watches".Split(' ').Select(name => $"KvStore.Core.Node.{name}."),
        .. "Backup Cluster Data Diagnose History Services Tokens Tool".Split(' ').Select(name => $"KvStore.Daemon.Ctl.{name}."),
    ];

    /// <summary>What other features may use: merges and etcd's writes are recorded, and etcd's leases are kvd's.</summary>
    private static readonly string[] Exported =
    [
        "KeyHistoryNote", "KeyHistoryState",
        "Attacher", "Lease", "LeaseCaller", "LeaseQuota", "LeaseRecords", "LeaseScan", "ListedKey",
    ];

    /// <summary>The top-level types of each namespace.</summary>
    private static readonly ILookup<string, string> TypesIn = SourceFiles.With(".cs")
        .SelectMany(file => TypeDeclaration().Matches(file.Text).Select(match => (Namespace: NamespaceOf(file) ?? "", Type: match.Groups[1].Value)))
        .ToLookup(found => found.Namespace, found => found.Type);

    private static readonly string[] WithoutAsync = ["KvStore.Core/Raft/", "KvStore.Core/Ring/", "KvStore.Core/Storage/"];

    /// <summary>What both kvctl and the node may use.</summary>
    private static string[] Shared =>
        ["Protocol", "Core.Health", "Core.Rollouts", "Core.SnapshotFiles", "Core.Timelines", "Core.WriteBack"];

    private static string[] AllNodeLayers =>
        NodeLayers("Runtime", "DataDirectory", "StateMachine", "Etcd", "Replicas", "Snapshots", "Scrub", "Recovery", "Cluster", "Gc", "Retention", "Requests");

    [Test]
    public void The_layers_form_no_cycle() =>
        Layers.SelectMany((layer, at) => layer.Sees.Except(Layers[..at].Select(below => below.Name)).Select(seen => $"{layer.Name} sees {seen}"))
            .ShouldBeEmpty();

    [Test]
    public void Projects_refer_downwards_only()
    {
        foreach (var file in SourceFiles.With(".csproj").Where(f => ProjectsSeen.ContainsKey(f.Project)))
        {
            var project = Path.GetFileNameWithoutExtension(file.Path);
            var references = XDocument.Parse(file.Text).Descendants("ProjectReference")
                .Select(r => Path.GetFileNameWithoutExtension(((string)r.Attribute("Include")!).Replace('\\', '/')));
            references.Except(ProjectsSeen[project]).ShouldBeEmpty(file.Path);
        }
    }

    /// <summary>The list of components and their licences is made from the packages of kvd.</summary>
    [Test]
    public void Kvctl_uses_no_package_that_kvd_lacks()
    {
        PackagesOf("KvStore.Daemon/Kvctl/KvStore.Kvctl.csproj").ShouldBeSubsetOf(PackagesOf("KvStore.Daemon/KvStore.Daemon.csproj"));

        static string[] PackagesOf(string project) =>
            [.. XDocument.Load(Path.Combine(SourceFiles.Root, project)).Descendants("PackageReference").Select(r => (string)r.Attribute("Include")!)];
    }

    [Test]
    public void Namespaces_follow_the_folders()
    {
        // A public type keeps its released namespace in the folder of its layer.
        var wrong = SourceFiles.With(".cs")
            .Where(f => Path.GetFileNameWithoutExtension(f.Path) is not ("KvBytes" or "KvException"))
            .Where(f => NamespaceOf(f) is { } name && name != Path.GetDirectoryName(f.Path)!.Replace('/', '.'))
            .Select(f => $"{f.Path}: {NamespaceOf(f)}");
        wrong.ShouldBeEmpty();
    }

    [Test]
    public void Layers_name_only_the_layers_below_them() =>
        SourceFiles.With(".cs").SelectMany(Violations).ShouldBeEmpty();

    /// <summary>The rule must be able to fail: each of these lines breaks it.</summary>
    [TestCase("KvStore.Core/Raft/X.cs", "namespace KvStore.Core.Raft;", "using KvStore.Core.Io;")]
    [TestCase("KvStore.Core/Raft/X.cs", "namespace KvStore.Core.Raft;", "var x = new Storage.StorageEngine();")]
    [TestCase("KvStore.Core/Ring/X.cs", "namespace KvStore.Core.Ring;", "var x = KvStore.Core.Raft.RaftNode.Create();")]
    [TestCase("KvStore.Core/Storage/Wal/X.cs", "namespace KvStore.Core.Storage.Wal;", "using KvStore.Core.Ring;")]
    [TestCase("KvStore.Core/Storage/X.cs", "namespace KvStore.Core.Storage;", "using static KvStore.Protocol.Wire.Limits;")]
    [TestCase("KvStore.Protocol/Wire/X.cs", "namespace KvStore.Protocol.Wire;", "using KvStore.Core.Primitives;")]
    [TestCase("KvStore.Daemon/Ctl/X.cs", "namespace KvStore.Daemon.Ctl;", "using KvStore.Core.Ring;")]
    [TestCase("KvStore.Daemon/Ctl/X.cs", "namespace KvStore.Daemon.Ctl;", "using KvStore.Daemon.Hosting;")]
    [TestCase("KvStore.Daemon/Hosting/X.cs", "namespace KvStore.Daemon.Hosting;", "using KvStore.Daemon.Ctl.Output;")]
    [TestCase("KvStore.Daemon/Listeners/Http/X.cs", "namespace KvStore.Daemon.Listeners.Http;", "using KvStore.Daemon.Membership;")]
    [TestCase("KvStore.Core/Node/Replicas/X.cs", "namespace KvStore.Core.Node.Replicas;", "KvNode node = null;")]
    public void A_name_from_above_is_found(string path, string first, string second) =>
        Violations(new SourceFile(path, $"{first}\n{second}\n")).ShouldHaveSingleItem();

    [Test]
    public void No_feature_uses_the_internals_of_another() => SourceFiles.With(".cs").SelectMany(ForeignUses).ShouldBeEmpty();

    [TestCase("KvStore.Core/Node/Etcd/X.cs", "KvStore.Core.Node.KeyHistories.StateMachine", "KeyHistoryHead", true)]
    [TestCase("KvStore.Core/Node/Etcd/X.cs", "KvStore.Core.Node.KeyHistories.StateMachine", "KeyHistoryNote", false)]
    [TestCase("KvStore.Daemon/Ctl/Data/X.cs", "KvStore.Daemon.Ctl.History", "FolderHint", true)]
    [TestCase("KvStore.Daemon/Ctl/Framework/X.cs", "KvStore.Daemon.Ctl.History", "FolderHint", true)]
    [TestCase("KvStore.Daemon/Ctl/History/Documents/X.cs", "KvStore.Daemon.Ctl.History", "FolderHint", false)]
    public void An_internal_type_of_another_feature_is_found(string path, string imported, string type, bool isFound) =>
        ForeignUses(new SourceFile(path, $"using {imported};\n{type} x;\n")).Any().ShouldBe(isFound);

    [Test]
    public void Comments_and_own_names_are_no_violation() =>
        Violations(new SourceFile(
            "KvStore.Core/Raft/X.cs",
            "namespace KvStore.Core.Raft;\n// see KvStore.Core.Storage\nusing KvStore.Core.Primitives;\nRaft.Log log = Node.Value;\n")).ShouldBeEmpty();

    [Test]
    public void Consensus_ring_and_storage_know_no_tasks()
    {
        var found = SourceFiles.With(".cs")
            .Where(f => WithoutAsync.Any(f.Path.StartsWith))
            .SelectMany(f => f.Lines.Where(l => Asynchrony().IsMatch(Code(l.Text))).Select(l => $"{f.Path}:{l.Number}: {l.Text.Trim()}"));
        found.ShouldBeEmpty();
    }

    [TestCase("private async void Run()", true)]
    [TestCase("await x;", true)]
    [TestCase("Task<int> Get();", true)]
    [TestCase("ValueTask Get();", true)]
    [TestCase("using System.Threading.Tasks;", true)]
    [TestCase("int tasks = 3; // await nothing", false)]
    public void Asynchrony_is_recognised(string line, bool found) => Asynchrony().IsMatch(Code(line)).ShouldBe(found);

    private static string[] NodeLayers(params string[] folders) =>
    [
        .. Shared, "Core.Primitives", "Core.Io", "Core.Storage", "Core.Ring", "Core.Raft",
        .. folders.Select(folder => $"Core.Node.{folder}"),
    ];

    private static string[] ServerLayers(params string[] folders) =>
        [.. AllNodeLayers, "Core.Node", "Core.Conversion", .. Daemon(["Notation", "Config", "Systemd", "Measurement", .. folders])];

    private static IEnumerable<string> Daemon(params string[] folders) => folders.Select(folder => $"Daemon.{folder}");

    private static string? FeatureOf(string pathOrNamespace) => Features.FirstOrDefault($"{pathOrNamespace.Replace('/', '.')}.".StartsWith);

    /// <summary>The store may use any feature. In kvctl, Framework and Shared may use none.</summary>
    private static IEnumerable<string> ForeignUses(SourceFile file)
    {
        var own = FeatureOf(file.Path);
        var isBelowFeatures = file.Path.Contains("Daemon/Ctl/Framework/") || file.Path.Contains("Daemon/Ctl/Shared/");
        if (own is null && (!isBelowFeatures || file.Project != "KvStore.Daemon")) return [];
        var code = string.Join('\n', file.Lines.Select(line => Code(line.Text)));
        var foreign = FullName().Matches(code).Select(match => match.Value).Where(name => (FeatureOf(name) ?? own) != own);
        var types = foreign.SelectMany(name => TypesIn.Contains(name) ? TypesIn[name].Intersect(Names()) : [name]);
        return types.Except(Exported).Select(type => $"{file.Path} uses {type}");

        IEnumerable<string> Names() => SimpleName().Matches(code).Select(match => match.Value);
    }

    private static IEnumerable<string> Violations(SourceFile file)
    {
        if (NamespaceOf(file) is not { } name || LayerOf(name) is not { } layer) yield break;
        var allowed = Layers.Single(known => known.Name == layer).Sees;

        // C# finds the types of enclosing namespaces without a using directive.
        var inherited = TypesIn.Where(parent => name.StartsWith(parent.Key + ".", StringComparison.Ordinal))
            .SelectMany(parent => parent, (parent, type) => (parent.Key, Type: type)).ToLookup(found => found.Type, found => found.Key);
        foreach (var (number, text) in file.Lines)
        {
            var code = Code(text);
            foreach (var seen in NamesIn(code).Concat(SimpleName().Matches(code).SelectMany(match => inherited[match.Value])))
            {
                var other = LayerOf(seen);
                if (other is not null && other != layer && !allowed.Contains(other))
                    yield return $"{file.Path}:{number}: {layer} must not see {other}: {text.Trim()}";
            }
        }
    }

    /// <summary>
    /// Full names, and those that begin with a folder of Core: inside KvStore.Core.Raft, `Storage.X` is KvStore.Core.Storage.X.
    /// `Node` is also what many values call their node id: the members of that type are no names of the layer.
    /// </summary>
    private static IEnumerable<string> NamesIn(string code) =>
        FullName().Matches(code).Select(m => m.Value).Concat(PartialName().Matches(code).Select(m => "KvStore.Core." + m.Groups[1].Value));

    private static string? LayerOf(string name) =>
        FeatureOf(name) is { } feature && feature.StartsWith("KvStore.Core.", StringComparison.Ordinal)
        && name.Length > feature.Length && ListedLayerOf($"KvStore.Core.Node.{name[feature.Length..]}") is { } layer and not "Core.Node"
            ? layer
            : ListedLayerOf(name);

    private static string? ListedLayerOf(string name) => Layers.Select(layer => layer.Name).Concat(SameLayer.Keys)
        .Where(layer => $"{name}.".StartsWith($"KvStore.{layer}.", StringComparison.Ordinal))
        .MaxBy(layer => layer.Length) is { } found ? SameLayer.GetValueOrDefault(found, found) : null;

    private static string? NamespaceOf(SourceFile file) => Namespace().Match(file.Text) is { Success: true } match ? match.Groups[1].Value : null;

    private static string Code(string line) => line.IndexOf("//", StringComparison.Ordinal) is var at && at >= 0 ? line[..at] : line;

    [GeneratedRegex(@"^namespace ([\w.]+);", RegexOptions.Multiline)]
    private static partial Regex Namespace();

    [GeneratedRegex(@"^(?:public|internal)[\w ]*? (?:class|struct|interface|enum|record) ([A-Z]\w+)", RegexOptions.Multiline)]
    private static partial Regex TypeDeclaration();

    [GeneratedRegex(@"(?<![\w.""])[A-Z]\w+")]
    private static partial Regex SimpleName();

    [GeneratedRegex(@"\bKvStore(\.\w+)+")]
    private static partial Regex FullName();

    [GeneratedRegex(@"(?<![\w.])((?:(?:Io|Storage|Ring|Raft|Primitives)|Node(?!\.(?:Value|IsNone|CompareTo|Equals|ToString)\b))\.[A-Z]\w+)")]
    private static partial Regex PartialName();

    [GeneratedRegex(@"\b(async|await|Task|ValueTask|Threading\.Tasks)\b")]
    private static partial Regex Asynchrony();
}
