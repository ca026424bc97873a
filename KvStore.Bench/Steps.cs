using System.Diagnostics;
using System.Net.Sockets;
using Grpc.Core;
using KvStore.Bench.Load;
using KvStore.Bench.Processes;
using KvStore.Protocol.Client;

namespace KvStore.Bench;

/// <summary>Runs the steps of a long benchmark. One that fails does not cost the results of the others.</summary>
internal sealed class Steps
{
    public int ExitCode { get; private set; }

    public async Task RunAsync(string name, Func<Task> step)
    {
        Console.WriteLine(name);
        var clock = Stopwatch.StartNew();
        try
        {
            await step();
            Console.WriteLine($"{name} took {clock.Elapsed.TotalSeconds:0} s");
        }
        catch (Exception error) when (error is ServerStartException or LoadFailedException or KvException
            or RpcException or HttpRequestException or IOException or SocketException or UnauthorizedAccessException)
        {
            Console.Error.WriteLine($"{name} failed: {error.Message}");
            ExitCode = 1;
        }
    }
}
