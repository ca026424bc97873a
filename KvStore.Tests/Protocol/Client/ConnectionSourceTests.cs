using System.Text;
using KvStore.Protocol.Client;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Client;

internal sealed class ConnectionSourceTests
{
    private const string Key = "9xLWPFpXJIiSmWN8d2K7jih6G5GYJJw1r6lHktmWhbI";
    private const string Secret = "c07d1be2";
    private const string Token = $"kvd://shop:{Secret}@a:1,b:2/{Key}";

    private string _directory = "";

    [SetUp]
    public void SaveTokens()
    {
        _directory = Directory.CreateTempSubdirectory("kvd-tokens").FullName;
        File.WriteAllText(Path.Join(_directory, "option"), $"kvd://shop:01@option:1/{Key}\n");
        File.WriteAllText(Path.Join(_directory, "variable"), $"kvd://shop:02@variable:1/{Key}\n");
        File.WriteAllText(Path.Join(_directory, "kvd"), $"kvd://shop:03@credential:1/{Key}\n");
    }

    [TearDown]
    public void RemoveTokens() => Directory.Delete(_directory, recursive: true);

    [TestCase(null, null, null, null, "credential:1 03")]
    [TestCase(null, null, null, "variable", "variable:1 02")]
    [TestCase(null, null, "e:1", "", "e:1 ")]
    [TestCase(null, null, "e:1", "variable", "e:1 02")]
    [TestCase(null, null, Token, "missing", $"a:1,b:2 {Secret}")]
    [TestCase(null, null, $" {Token}\r", "", $"a:1,b:2 {Secret}")]
    [TestCase(null, null, $"\"{Token}\"", "", $"a:1,b:2 {Secret}")]
    [TestCase(null, null, $"KVCTL_ENDPOINTS='{Token}'", "", $"a:1,b:2 {Secret}")]
    [TestCase(null, null, "'e:1,f:2'", "", "e:1,f:2 ")]
    [TestCase(null, "option", Token, "variable", "option:1 01")]
    [TestCase("o:1", null, Token, "", "o:1 ")]
    [TestCase("o:1", null, Token, "variable", "o:1 02")]
    [TestCase("o:1", "option", "", "variable", "o:1 01")]
    public void Options_come_before_variables_and_the_credential_is_last(
        string? endpoints, string? file, string? variable, string? fileVariable, string expected)
    {
        var environment = new Dictionary<string, string?>
        {
            ["KVCTL_ENDPOINTS"] = variable,
            ["KVCTL_TOKEN_FILE"] = fileVariable is [_, ..] ? Path.Join(_directory, fileVariable) : fileVariable,
            ["CREDENTIALS_DIRECTORY"] = _directory,
        };
        var found = ConnectionSource.Find(environment.GetValueOrDefault, endpoints, file is null ? null : Path.Join(_directory, file))!;
        $"{string.Join(',', found.Endpoints)} {Convert.ToHexStringLower(found.Credentials?.Secret.ToArray() ?? [])}".ShouldBe(expected);
    }

    [TestCase("", null, "KVCTL_ENDPOINTS")]
    [TestCase("", "variable", "KVCTL_ENDPOINTS")]
    [TestCase(null, "", "KVCTL_TOKEN_FILE")]
    public void An_empty_variable_does_not_lead_to_the_next_source(string? variable, string? fileVariable, string empty)
    {
        var environment = new Dictionary<string, string?>
        {
            ["KVCTL_ENDPOINTS"] = variable,
            ["KVCTL_TOKEN_FILE"] = fileVariable,
            ["CREDENTIALS_DIRECTORY"] = _directory,
        };
        Should.Throw<FormatException>(() => ConnectionSource.Find(environment.GetValueOrDefault))
            .Message.ShouldStartWith($"{empty} is set but empty");
    }

    [Test]
    public void A_unit_with_other_credentials_names_no_cluster()
    {
        File.Delete(Path.Join(_directory, "kvd"));
        ConnectionSource.Find(name => name == "CREDENTIALS_DIRECTORY" ? _directory : null).ShouldBeNull();
    }

    [TestCase(Token)]
    [TestCase($"\n  {Token} \r\n\r\n")]
    [TestCase($"# was kvd://shop:00@a:1/{Key}\r{Token} # für den Shop\r")]
    [TestCase($"KVCTL_ENDPOINTS={Token}\n")]
    [TestCase($"OTHER=1\r\nexport KVCTL_ENDPOINTS='{Token}'\r\n")]
    [TestCase($"KVCTL_ENDPOINTS = \u201c{Token}\u201d")]
    [TestCase($"kvd://shop:{Secret}@a:1, b:2/{Key}")]
    [TestCase($"{{\"name\":\"shop\",\"connection\":\"{Token}\"}}\n")]
    public void A_token_file_is_read_however_it_was_saved(string text)
    {
        TokenFile.Parse(Encoding.UTF8.GetBytes(text)).Reveal().ShouldBe(Token);
        foreach (var encoding in (Encoding[])[Encoding.UTF8, Encoding.Unicode, Encoding.BigEndianUnicode, Encoding.UTF32])
            TokenFile.Parse([.. encoding.GetPreamble(), .. encoding.GetBytes(text)]).Reveal().ShouldBe(Token);
    }

    [TestCase(" \n", "it is empty")]
    [TestCase($"{Token}\n\0", "line 2 has a zero byte")]
    [TestCase(Secret, "it has no kvd:// connection string")]
    [TestCase($"{Token}kvd://old:{Secret}@a:1/{Key}", "it has 2 connection strings")]
    [TestCase($"kvd://shop:{Secret}@a:1/9xLW", "the key at its end is truncated")]
    [TestCase($"kvd://shop:{Secret}\n@a:1/{Key}", "a part is missing")]
    public void Errors_name_the_file_and_never_show_the_secret(string text, string reason)
    {
        var path = Path.Join(_directory, "bad");
        File.WriteAllText(path, text);
        var error = Should.Throw<FormatException>(() => ConnectionSource.Find(_ => null, tokenFile: path));
        error.Message.ShouldStartWith($"--token-file: token file '{path}': ");
        error.Message.ShouldContain(reason);
        error.ToString().ShouldNotContain(Secret);
    }

    [TestCase(Token, "expected the path of a file, but got a connection string")]
    [TestCase("/nonexistent/token", "no such file")]
    [TestCase("/tmp", "it is a directory")]
    [TestCase("/dev/zero", "it is larger than 64 KiB")]
    public void A_wrong_path_is_an_error(string path, string reason)
    {
        var error = Should.Throw<FormatException>(() => ConnectionSource.Find(name => name == "KVCTL_TOKEN_FILE" ? path : null));
        error.Message.ShouldStartWith("KVCTL_TOKEN_FILE: ");
        error.Message.ShouldContain(reason);
        error.ToString().ShouldNotContain(Secret);
    }
}
