using System.CommandLine;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Tokens.Documents;
using KvStore.Daemon.Input;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Tokens;

/// <summary>`token derive`: computes the connection string of a token from files. It contacts no node, so the cluster need not exist yet.</summary>
internal sealed class TokenDeriveCommand : CtlCommand
{
    private readonly Argument<string> _name = Symbols.Operand("NAME", "name of the token");
    private readonly Option<string?> _members =
        Symbols.Text("--members", "LIST", "the nodes as HOST:PORT, or as HOST for port 7400, separated by commas");
    private readonly Option<string?> _clusterSecret = Symbols.Text("--cluster-secret", "FILE", "the file with the cluster's secret");
    private readonly Option<string?> _secretFile = Symbols.Text("--secret-file", "FILE", "the file that 'kvctl token create --secret-file' gets");

    public TokenDeriveCommand() : base(
        "derive", "print a token's connection string without a cluster",
        "kvctl token derive shop --members a,b,c --cluster-secret key --secret-file key")
    {
        Arguments.Add(_name);
        AddOptions(_members, _clusterSecret, _secretFile);
    }

    public override string Details => "The string works once 'sudo kvctl token create NAME --secret-file FILE' has run in the cluster.";

    public override bool UsesCluster => false;

    public override Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var name = parse.GetRequiredValue(_name);
        if (name == AccessToken.Anybody) throw new UsageException($"the token {name} has no secret, and so no connection string");
        if (AccessToken.FaultOfName(name) is { } fault) throw new UsageException(fault);
        var (members, clusterSecret, secretFile) = (Required(_members), Required(_clusterSecret), Required(_secretFile));
        try
        {
            using var key = TlsKey.Of(SecretFile.Read(clusterSecret));
            var addresses = StaticCluster.AddressesOf(new ConfigValue(Settings.Members, members, _members.Name), ConnectionString.UsualPort);
            var line = new ConnectionString(name, addresses, new Credentials(key.Pin, TokenLine.SecretOf(name, secretFile))).Reveal();
            context.Print(ConnectDocument.Json(name, line), line + "\n");
            return Task.FromResult(ExitCode.Done);
        }
        catch (ConfigException problem)
        {
            throw new UsageException(problem.Message);
        }

        string Required(Option<string?> option) =>
            parse.GetValue(option) is { Length: > 0 } value ? value : throw new UsageException($"{option.Name} is missing");
    }
}
