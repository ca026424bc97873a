using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl;
using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Daemon.Ctl;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Backup;

/// <summary>A directory of chains and its remote. A script around the real rclone logs calls and injects faults.</summary>
internal abstract class CopyFixture
{
    protected ChainFolder Local { get; private set; } = null!;

    protected ChainFolder Remote { get; private set; } = null!;

    protected string Tools { get; private set; } = null!;

    protected TimeSpan ClockAhead { get; set; }

    protected virtual string RclonePath => "rclone";

    protected string Config => $"{Tools}/rclone.conf";

    protected string[] Calls => File.ReadAllLines($"{Tools}/calls");

    protected CopyState State => CopyState.Read(Local.Path)!;

    [SetUp]
    public void Create()
    {
        (Local, Remote, Tools) = (new(), new(), Directory.CreateTempSubdirectory("kvd-rclone-").FullName);
        if (!SystemTool.Exists("rclone")) Assert.Ignore("rclone is not installed");
        ClockAhead = TimeSpan.Zero;
        Inject("");
    }

    [TearDown]
    public void Delete()
    {
        Local.Dispose();
        Remote.Dispose();
        Directory.Delete(Tools, recursive: true);
    }

    protected string CopyOf(string file) => Remote.PathOf(Path.GetRelativePath(Local.Path, file));

    /// <summary>The log gets the first argument that is no option.</summary>
    protected void Inject(string fault)
    {
        var script = $"{Tools}/rclone";
        File.WriteAllText(script, $"""
            #!/bin/sh
            for word; do case $word in -*) ;; *) echo $word >> {Tools}/calls; break;; esac; done
            {fault}
            PATH='{Environment.GetEnvironmentVariable("PATH")}'
            exec {RclonePath} --config {Config} "$@"
            """);
        File.SetUnixFileMode(script, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
    }

    protected Task<CtlRun> RunAsync(string remote, params string[] options)
    {
        File.Delete($"{Tools}/calls");
        string[] words = ["snapshot", "copy", "--track", Local.Path, remote, .. options];
        return CtlRun.OfAsync(words, new() { ["PATH"] = Tools }, clockAhead: ClockAhead);
    }

    protected async Task<CtlRun> CopyAsync(int code = ExitCode.Done, params string[] options)
    {
        var run = await RunAsync($":local:{Remote.Path}", options);
        run.Code.ShouldBe(code, run.Out + run.Error);
        return run;
    }

    protected void ShouldBeCopied()
    {
        Contents(Remote.Path).ShouldBe(Contents(Local.Path), ignoreOrder: true);

        static IEnumerable<string> Contents(string directory) =>
            from path in Directory.GetFiles(directory, "*", SearchOption.AllDirectories)
            where Path.GetFileName(path) != CopyState.FileName
            select $"{Path.GetRelativePath(directory, path)} {Convert.ToHexString(File.ReadAllBytes(path))}";
    }
}
