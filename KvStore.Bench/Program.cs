using System.CommandLine;
using System.CommandLine.Parsing;
using Grpc.Core;
using KvStore.Bench.Cluster;
using KvStore.Bench.Coordination;
using KvStore.Bench.Emulation;
using KvStore.Bench.Engine;
using KvStore.Bench.Hardware;
using KvStore.Bench.Hostile;
using KvStore.Bench.Http;
using KvStore.Bench.Load;
using KvStore.Bench.Micro;
using KvStore.Bench.Moves;
using KvStore.Bench.Peers;
using KvStore.Bench.Processes;
using KvStore.Bench.Workloads;
using KvStore.Protocol.Client;
using StackExchange.Redis;

namespace KvStore.Bench;

/// <summary>The benchmarks, one command each; `./build.sh bench COMMAND` builds what they need first.</summary>
internal static class Program
{
    private const int UsageExitCode = 2;

    private static Task<int> Main(string[] arguments)
    {
        if (arguments is not [Emulator.Verb, string kind, .. string[] descriptors] || !Sandbox.IsInside)
            return RunAsync(arguments);
        Emulator.Create(kind, Array.ConvertAll(descriptors, int.Parse)).Run();
        return Task.FromResult(0);
    }

    private static async Task<int> RunAsync(string[] arguments)
    {
        // The hostile clients' frames are built with their command, and do not fit under the memory limit in which `engine` may run.
        RootCommand root = arguments is ["engine", ..] ? new RootCommand { EngineCommand.Create() } : AllCommands();
        try
        {
            // Without its own handler of exceptions the library lets ours see them; Ctrl-C and SIGTERM
            // cancel the command, which then ends its servers and removes their data.
            var invocation = new InvocationConfiguration { EnableDefaultExceptionHandler = false, ProcessTerminationTimeout = TimeSpan.FromSeconds(30) };
            ParseResult parsed = root.Parse(arguments);
            foreach (ParseError problem in parsed.Errors)
                Console.Error.WriteLine(problem.Message);
            return parsed.Errors.Count > 0 ? UsageExitCode : await parsed.InvokeAsync(invocation);
        }
        catch (Exception error)
            when (error is ServerStartException or LoadFailedException or KvException or RpcException or RedisException
                or FileNotFoundException or OperationCanceledException)
        {
            Console.Error.WriteLine(error.Message);
            return 1;
        }
    }

    private static RootCommand AllCommands() => new("Measures kvd, its parts, and what its users would pick instead.")
    {
        MicroCommand.Create(),
        EngineCommand.Create(),
        PeersCommand.Create(),
        WorkloadsCommand.Create(),
        ClusterCommand.Create(),
        CoordinationCommand.Create(),
        HttpCommand.Create(),
        HostileCommand.Create(),
        MovesCommand.Create(),
        HardwareCommand.Create(),
    };
}
