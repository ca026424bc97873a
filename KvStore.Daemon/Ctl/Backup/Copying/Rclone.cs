using System.ComponentModel;
using System.Diagnostics;
using System.Globalization;
using System.Text;
using System.Text.Json;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Backup.Copying;

/// <summary>
/// A directory that rclone reaches. Each method runs rclone 1.60 or later, and throws a <see cref="KvException"/> if
/// that fails. Names are relative to the directory.
/// </summary>
/// <param name="searchPath">The value of PATH.</param>
internal sealed class Rclone(string remote, string searchPath, CancellationToken cancellation)
{
    private const int DirectoryNotFound = 3;

    /// <summary>With its default retries, rclone takes many minutes to report an unreachable remote.</summary>
    private static readonly string[] s_options =
        ["--quiet", "--ask-password=false", "--retries=1", "--low-level-retries=3", "--contimeout=10s"];

    public string PathOf(string name) => remote[^1] is ':' or '/' ? remote + name : $"{remote}/{name}";

    /// <summary>Returns the sizes by name. The names of directories end in a slash.</summary>
    public async Task<Dictionary<string, long>> ListAsync(string directory)
    {
        var output = await RunAsync(["lsf", "--format=sp", "--", PathOf(directory)], mayBeMissing: true);
        var sizes = new Dictionary<string, long>();
        foreach (var line in Lines(Encoding.UTF8.GetString(output)))
        {
            if (line.Split(';', 2) is [var size, var name]
                && long.TryParse(size, CultureInfo.InvariantCulture, out var bytes))
                sizes[directory + name] = bytes;
        }

        return sizes;
    }

    /// <summary>Returns the first bytes of a file, which include the head of a snapshot.</summary>
    public Task<byte[]> ReadHeadAsync(string name) => RunAsync(["cat", "--count=1024", "--", PathOf(name)]);

    /// <summary>Uploads a file under a temporary name, because not every backend hides an incomplete upload.</summary>
    public async Task UploadAsync(FileInfo file, string part, string name, bool replaces)
    {
        await RunAsync(["copyto", "--no-check-dest", "--", file.FullName, PathOf(part)]);
        await RunAsync(["moveto", replaces ? "--ignore-times" : "--ignore-existing", "--", PathOf(part), PathOf(name)]);

        // The move also succeeds if the name was taken, and on S3 if its source has vanished.
        var output = await RunAsync(["lsjson", "--stat", "--no-modtime", "--no-mimetype", "--", PathOf(name)]);
        if (JsonElement.Parse(output).GetProperty("Size").GetInt64() == file.Length) return;
        throw Failure($"{PathOf(name)} has another size than {file.FullName}", "give each host a remote of its own");
    }

    public Task DeleteAsync(string name) => RunAsync(["deletefile", "--", PathOf(name)]);

    /// <summary>Deletes the increments in a directory, and then the directory if it is empty.</summary>
    public async Task DeleteIncrementsAsync(string directory)
    {
        await RunAsync(["delete", "--include=/*.increment", "--", PathOf(directory)], mayBeMissing: true);
        await RunAsync(["rmdirs", "--", PathOf(directory)], mayBeMissing: true);
    }

    private static string[] Lines(string text) => text.Split('\n', StringSplitOptions.RemoveEmptyEntries);

    private static KvException Failure(string problem, string advice) =>
        new(KvError.BadFile, problem) { Advice = advice };

    private async Task<byte[]> RunAsync(string[] arguments, bool mayBeMissing = false)
    {
        using var process = Start(arguments);
        using var output = new MemoryStream();
        try
        {
            process.StandardInput.Close();
            var errors = process.StandardError.ReadToEndAsync(cancellation);
            await Task.WhenAll(errors, process.StandardOutput.BaseStream.CopyToAsync(output, cancellation));
            await process.WaitForExitAsync(cancellation);
            if (process.ExitCode == 0 || (mayBeMissing && process.ExitCode == DirectoryNotFound))
                return output.ToArray();
            var cause = string.Join(' ', Lines(await errors).TakeLast(2));
            throw Failure(
                $"'rclone {arguments[0]}' has failed with status {process.ExitCode}: {cause}",
                $"check the network, and the remote's configuration and permissions: try 'rclone lsf {remote}'. "
                + "No backup is lost, and the next run continues the copy");
        }
        finally
        {
            process.Kill();
        }
    }

    private Process Start(string[] arguments)
    {
        const string Install = "install it with 'sudo apt install rclone' or 'sudo dnf install rclone'";
        var program = searchPath.Split(':').Where(Path.IsPathRooted).Select(folder => Path.Combine(folder, "rclone"))
            .FirstOrDefault(File.Exists) ?? throw Failure("rclone is not installed", Install);
        try
        {
            return Process.Start(new ProcessStartInfo(program, [.. s_options, .. arguments])
            {
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            })!;
        }
        catch (Win32Exception e)
        {
            throw Failure($"cannot run {program}: {e.Message}", Install);
        }
    }
}
