using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using KvStore.Protocol.Client;

namespace KvStore.Daemon.Ctl.Backup.Copying;

/// <summary>
/// A directory that rclone reaches. A method throws a <see cref="KvException"/> if rclone fails. Names are relative to
/// the directory.
/// </summary>
internal sealed partial class Rclone(string remote, CtlContext context)
{
    private readonly RcloneProgram _rclone = new(remote, context);
    private bool? _isObjectStore;

    /// <summary>Whether this is the temporary name of an upload. From 1.63 on, rclone adds a suffix to it.</summary>
    public static bool IsUpload(string name) => UploadName().IsMatch(name);

    public string PathOf(string name) => remote[^1] is ':' or '/' ? remote + name : $"{remote}/{name}";

    /// <summary>Returns the sizes by name. The names of directories end in a slash.</summary>
    public async Task<Dictionary<string, long>> ListAsync(string directory)
    {
        var output = await _rclone.RunAsync(["lsf", "--format=sp", "--", PathOf(directory)], mayBeMissing: true);
        var sizes = new Dictionary<string, long>();
        foreach (var line in Encoding.UTF8.GetString(output).Split('\n'))
        {
            if (line.Split(';', 2) is [var size, var name]
                && long.TryParse(size, CultureInfo.InvariantCulture, out var bytes))
                sizes[directory + name] = bytes;
        }

        return sizes;
    }

    /// <summary>Returns the first bytes of a file, which include the head of a snapshot.</summary>
    public Task<byte[]> ReadHeadAsync(string name) => _rclone.RunAsync(["cat", "--count=1024", "--", PathOf(name)]);

    /// <param name="read">Must read the file to its end. It may block.</param>
    public Task DownloadAsync(string name, Action<Stream> read) =>
        _rclone.StreamAsync(["cat", "--", PathOf(name)], pipe => Task.Run(() => read(pipe)));

    /// <summary>Uploads a file so that its name never shows an incomplete one.</summary>
    public async Task UploadAsync(FileInfo file, string name, bool replaces)
    {
        var ifExists = replaces ? "--ignore-times" : "--ignore-existing";
        if (_isObjectStore ??= await IsObjectStoreAsync())
        {
            await _rclone.RunAsync(["copyto", ifExists, "--", file.FullName, PathOf(name)]);
        }
        else
        {
            var part = PathOf($"kvd-upload-{Random.Shared.NextInt64():x16}.part");
            await _rclone.RunAsync(["copyto", "--no-check-dest", "--", file.FullName, part]);
            await _rclone.RunAsync(["moveto", ifExists, "--", part, PathOf(name)]);
        }

        // rclone also succeeds if the name was taken.
        var stored = await QueryAsync(["lsjson", "--stat", "--no-modtime", "--no-mimetype", "--", PathOf(name)]);
        if ((long?)stored?["Size"] == file.Length) return;
        throw RcloneProgram.Failure(
            $"{PathOf(name)} has another size than {file.FullName}", "give each host a remote of its own");
    }

    public Task DeleteAsync(string name) => _rclone.RunAsync(["deletefile", "--", PathOf(name)]);

    /// <summary>Deletes the increments in a directory, and then the directory if it is empty.</summary>
    public async Task DeleteIncrementsAsync(string directory)
    {
        await _rclone.RunAsync(["delete", "--include=/*.increment", "--", PathOf(directory)], mayBeMissing: true);
        await _rclone.RunAsync(["rmdirs", "--", PathOf(directory)], mayBeMissing: true);
    }

    [GeneratedRegex(@"^kvd-upload-[0-9a-f]{16}\.part(\.[^/]+)?$")]
    private static partial Regex UploadName();

    /// <summary>
    /// An object store shows an upload only when it is complete. It renames by a copy and a deletion, which doubles the
    /// size of a versioned bucket, and fails in an append-only one. SMB has buckets, too, but it can rename.
    /// </summary>
    private async Task<bool> IsObjectStoreAsync()
    {
        var features = (await QueryAsync(["backend", "features", "--", remote]))?["Features"];
        return Has("BucketBased") && !Has("Move") && !Has("PartialUploads");

        bool Has(string feature) => (bool?)features?[feature] == true;
    }

    private async Task<JsonNode?> QueryAsync(string[] arguments)
    {
        try
        {
            return JsonNode.Parse(await _rclone.RunAsync(arguments));
        }
        catch (JsonException)
        {
            throw RcloneProgram.Failure(
                $"the output of 'rclone {arguments[0]}' is not JSON",
                "remove the RCLONE_ variable or the wrapper script that writes to its standard output");
        }
    }
}
