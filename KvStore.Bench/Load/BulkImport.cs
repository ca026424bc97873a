using System.Diagnostics;
using System.Text;
using KvStore.Bench.Peers.Kvd;
using KvStore.Core.Primitives;

namespace KvStore.Bench.Load;

/// <summary>Pipes all keys of a load into `kvctl import`, in scattered order and with values that do not compress.</summary>
internal static class BulkImport
{
    /// <summary>A prime above every number of keys, so that its multiples reach each key once.</summary>
    private const long Stride = int.MaxValue;

    public static async Task RunAsync(KvdCluster cluster, KeySpace keys, CancellationToken cancellation)
    {
        (string program, string[] arguments) = cluster.CommandLine("--timeout", "60s", "import", "--quiet", "-");
        var start = new ProcessStartInfo(program, arguments) { RedirectStandardInput = true, RedirectStandardError = true };
        start.Environment["KVCTL_MANUAL"] = "false";
        using Process import = Process.Start(start) ?? throw new InvalidOperationException($"{program} did not start");
        Task<string> errors = import.StandardError.ReadToEndAsync(cancellation);
        try
        {
            await Task.Run(() => Write(import.StandardInput.BaseStream, keys, cancellation), cancellation);
        }
        catch (IOException)
        {
            // The import has ended early, and its own message says why.
        }
        await import.WaitForExitAsync(cancellation);
        if (import.ExitCode != 0)
            throw new LoadFailedException($"kvctl import ended with {import.ExitCode}: {await errors}");
    }

    private static void Write(Stream input, KeySpace keys, CancellationToken cancellation)
    {
        var random = new Prng(1);
        var noise = new byte[16 << 20];
        random.Fill(noise);
        byte[] text = Encoding.ASCII.GetBytes(Convert.ToBase64String(noise));
        using var lines = new BufferedStream(input, 1 << 16);
        for (long i = 0; i < keys.Count; i++)
        {
            cancellation.ThrowIfCancellationRequested();
            lines.Write("{\"key\":\""u8);
            lines.Write(keys[(int)(i * Stride % keys.Count)].Span);
            lines.Write("\",\"value\":\""u8);
            lines.Write(text, random.Next(text.Length - keys.Value.Length), keys.Value.Length);
            lines.Write("\"}\n"u8);
        }
    }
}
