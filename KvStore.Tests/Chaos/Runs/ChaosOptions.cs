using System.Globalization;
using KvStore.Protocol.Wire;

namespace KvStore.Tests.Chaos.Runs;

/// <summary>What the chaos command was asked for.</summary>
internal sealed record ChaosOptions
{
    public const string Usage =
        "usage: chaos [--minutes N | --seconds N] [--seed S] [--nodes 3..5] [--faults KIND[:AMOUNT],... "
        + "[--in-order]] [--sequence NAME [--rounds N]] [--partitions P] [--scripts] [--keep]";

    private const int FewPartitions = 16;

    /// <summary>The duration of the faults, or of each split of a sequence.</summary>
    public int Seconds { get; init; } = 300;

    public ulong Seed { get; init; } = 1;

    /// <summary>The number of nodes. With 0, the seed decides.</summary>
    public int Nodes { get; init; }

    public IReadOnlyList<ChaosCard> Faults { get; init; } = ChaosCard.All;

    /// <summary>The faults come one at a time as they are given.</summary>
    public bool InOrder { get; init; }

    /// <summary>Comes instead of drawn faults.</summary>
    public ChaosSequence? Sequence { get; init; }

    /// <summary>The number of rounds of the sequence.</summary>
    public int Rounds { get; init; }

    public int Partitions { get; init; }

    /// <summary>Logs and history are kept even if nothing was wrong.</summary>
    public bool Keep { get; init; }

    /// <summary>Whether Python and Node clients watch and lock, too.</summary>
    public bool HasScripts { get; init; }

    /// <returns>What is wrong with the arguments; null if nothing.</returns>
    public static string? TryParse(ReadOnlySpan<string> arguments, out ChaosOptions options)
    {
        options = new ChaosOptions();
        for (var i = 0; i < arguments.Length; i++)
        {
            var name = arguments[i];
            if (name == "--keep")
            {
                options = options with { Keep = true };
                continue;
            }

            if (name == "--scripts")
            {
                options = options with { HasScripts = true };
                continue;
            }

            if (name == "--in-order")
            {
                options = options with { InOrder = true };
                continue;
            }

            if (name is not ("--minutes" or "--seconds" or "--seed" or "--nodes" or "--faults" or "--sequence" or "--rounds" or "--partitions"))
                return $"{name} is no option";
            if (i + 1 == arguments.Length) return $"{name} wants a value";
            if (Set(name, arguments[++i], ref options) is { } trouble) return trouble;
        }

        if (options.Sequence is { } sequence)
        {
            if (options.HasScripts) return "a sequence has no --scripts";
            if (options.Nodes != 0) return "a sequence always begins with three nodes";
            if (!sequence.IsOfSplits && (arguments.Contains("--seconds") || arguments.Contains("--minutes")))
                return $"{sequence.Name} goes on until all of its faults have come; --rounds changes how many there are";
            options = options with { Nodes = Limits.MinNodes, Rounds = options.Rounds == 0 ? sequence.Rounds : options.Rounds };
        }
        else if (options.Rounds != 0)
        {
            return "--rounds needs a --sequence";
        }

        if (options.Partitions == 0) options = options with { Partitions = options.Sequence?.Partitions ?? FewPartitions };
        return null;
    }

    /// <summary>The command that does the same again.</summary>
    public string Command()
    {
        if (Sequence is not null)
            return string.Create(CultureInfo.InvariantCulture,
                $"./build.sh chaos --sequence {Sequence.Name} --rounds {Rounds} --partitions {Partitions} --seed "
                + $"{Seed}{(Sequence.IsOfSplits ? $" --seconds {Seconds}" : "")}");
        var nodes = Nodes == 0 ? "" : $" --nodes {Nodes}";
        var faults = Faults == ChaosCard.All ? "" : $" --faults {string.Join(',', Faults)}";
        return string.Create(CultureInfo.InvariantCulture,
            $"./build.sh chaos --seconds {Seconds} --seed {Seed}{nodes}{faults}{(InOrder ? " --in-order" : "")}")
            + (HasScripts ? " --scripts" : "");
    }

    private static string? Set(string name, string value, ref ChaosOptions options)
    {
        if (name == "--faults")
        {
            var cards = new List<ChaosCard>();
            foreach (var text in value.Split(','))
            {
                if (ChaosCard.TryParse(text, out var card) is { } trouble) return trouble;
                cards.Add(card);
            }

            options = options with { Faults = cards };
            return null;
        }

        if (name == "--sequence")
        {
            options = options with { Sequence = ChaosSequence.All.FirstOrDefault(sequence => sequence.Name == value) };
            return options.Sequence is null
                ? $"{value} is no sequence; there are {string.Join(", ", ChaosSequence.All.Select(sequence => sequence.Name))}"
                : null;
        }

        if (!ulong.TryParse(value, NumberStyles.None, CultureInfo.InvariantCulture, out var number)) return $"{name} wants a number";
        if (name == "--nodes" && number is < 3 or > 5) return "--nodes must be from 3 to 5";
        if (name == "--partitions" && (number is < Limits.MinPartitions or > Limits.MaxPartitions || !ulong.IsPow2(number)))
            return $"--partitions must be a power of two from {Limits.MinPartitions} to {Limits.MaxPartitions}";
        if (name is "--minutes" or "--seconds" or "--rounds" && number is 0 or > 10_000) return $"{name} must be from 1 to 10000";
        options = name switch
        {
            "--minutes" => options with { Seconds = (int)number * 60 },
            "--seconds" => options with { Seconds = (int)number },
            "--seed" => options with { Seed = number },
            "--partitions" => options with { Partitions = (int)number },
            "--rounds" => options with { Rounds = (int)number },
            _ => options with { Nodes = (int)number },
        };
        return null;
    }
}
