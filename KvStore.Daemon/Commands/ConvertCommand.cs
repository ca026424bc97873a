using System.CommandLine;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using KvStore.Core.Conversion;
using KvStore.Core.Io;
using KvStore.Core.SnapshotFiles;
using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl.Backup.Documents;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Help;
using KvStore.Daemon.Input;
using KvStore.Daemon.Membership.Lifecycle;

namespace KvStore.Daemon.Commands;

/// <summary>`kvd storage convert DIR... --to FILE`: makes a snapshot of a stopped cluster of data format 0.</summary>
internal static class ConvertCommand
{
    public static ToolCommand Define()
    {
        var directories = new Argument<string[]>("DIR")
        {
            Description = "the data directories of all nodes, or copies of them",
            HelpName = "DIR...",
            Arity = ArgumentArity.OneOrMore,
        };
        var to = new Option<string>("--to") { Description = "the snapshot file to create, for 'kvctl snapshot restore'", HelpName = "FILE", Required = true };
        var partial = Symbols.Flag("--partial", "write what can be read, even if committed records may be missing");
        var json = Symbols.Flag("--json", "print a JSON document instead of text");
        var command = new ToolCommand("convert", "make a snapshot from stopped nodes' data of format 0", "kvd storage convert n1 n2 n3 --to old.snapshot")
        {
            directories, to, partial, json,
        };
        command.SetAction(result => Run(
            result.GetRequiredValue(directories), result.GetRequiredValue(to), result.GetValue(partial), result.GetValue(json), Console.Out, Console.Error));
        return command;
    }

    /// <summary>Stops a command before it takes a directory of format 0 for a corrupt one.</summary>
    /// <exception cref="KvdStartException">The directory has format 0. The message says what to do.</exception>
    public static void RequireCurrentFormat(string directory)
    {
        var fs = new OsFileSystem();
        if (!Format0.Wrote(fs, directory)) return;
        var remedy = Format0.HasCluster(fs, directory)
            ? "Stop all nodes of that cluster, and run 'kvd storage convert DIR... --to FILE' on their data directories. "
                + "Then bootstrap a new cluster on empty directories, and load the file with 'kvctl snapshot restore FILE'"
            : "It belongs to no cluster, so start this node on an empty directory. "
                + "For the data of a cluster of that build, use 'kvd storage convert DIR... --to FILE'";
        throw new KvdStartException($"{directory} has data format 0, which an earlier build of kvd wrote. Nothing was changed. {remedy}");
    }

    internal static int Run(string[] named, string to, bool allowPartial, bool json, TextWriter output, TextWriter errors)
    {
        try
        {
            Convert(named, to, allowPartial, json, output, Say);
            return 0;
        }
        catch (Exception wrong) when (wrong is WrongDirectoriesException or UsageException)
        {
            Say(wrong.Message);
            return DaemonCommands.ExitUsage;
        }
        catch (IncompleteDataException incomplete)
        {
            Say($"{incomplete.Message}. No snapshot was written. Name more directories, or add --partial to save what can be read");
            return DaemonCommands.ExitCorrupt;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            Say(failure.Message);
            return DaemonCommands.ExitIo;
        }

        void Say(string message) => errors.WriteLine($"kvd: {RawArguments.Printable(message)}");
    }

    private static void Convert(string[] named, string to, bool allowPartial, bool json, TextWriter output, Action<string> say)
    {
        if (to.Length == 0 || named.Contains("")) throw new UsageException("a path is empty: name the data directories, and with --to a new file");
        string[] directories = [.. named.Select(directory => Path.TrimEndingDirectorySeparator(Path.GetFullPath(directory)))];
        var path = Path.GetFullPath(to);
        if (Path.Exists(path)) throw new UsageException($"'{to}' exists already: name a new file");
        if (Array.Find(directories, directory => path.StartsWith($"{directory}/", StringComparison.Ordinal)) is { } holder)
            throw new UsageException($"'{to}' is inside the data directory {holder}, which must stay unchanged: name a file elsewhere");

        using var cluster = new Format0Cluster(new OsFileSystem(), directories, Warn);
        using var file = new CompleteFile(path);
        var head = new SnapshotHead(
            MemoryMarshal.Read<UInt128>(RandomNumberGenerator.GetBytes(16)), cluster.ClusterId, (ushort)cluster.Partitions, NowMs(), BuildInfo.Version);
        var writer = new SnapshotWriter(file.Stream, head);
        var conversion = new Format0Conversion(cluster, part =>
        {
            file.CheckSpace();
            writer.Append(part);
        }, allowPartial, Warn);
        var partitions = conversion.Run();
        var end = new SnapshotEnd(NowMs(), partitions);
        writer.Complete(end);
        var bytes = file.Stream.Length;
        file.Complete();

        if (conversion.IncompletePartitions > 0) Warn($"{conversion.IncompletePartitions} of {cluster.Partitions} partitions may lack committed records");
        else if (!cluster.HasAllLogs) Warn("the snapshot has every committed record. It may lack the last fast writes of the nodes named above");
        var saved = new SnapshotDocument(to, bytes, head, end);
        using var document = saved.Json();
        output.Write(json ? System.Text.Encoding.UTF8.GetString(document.Finish().Span) : saved.Text());

        void Warn(string message) => say($"warning: {message}");
    }

    private static ulong NowMs() => (ulong)DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();
}
