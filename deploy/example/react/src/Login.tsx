interface Props {
  user: string;
  /** Logs the user in. An empty name logs out. */
  changeUser(name: string): Promise<void>;
}

export function Login({ user, changeUser }: Props) {
  if (user) {
    return (
      <form action={() => changeUser('')}>
        You are logged in as {user}. <button>Log out</button>
      </form>
    );
  }
  async function logIn(form: FormData) {
    await changeUser(String(form.get('user')));
    location.hash = '#/';
  }
  return (
    <form action={logIn}>
      <input name="user" aria-label="Name" placeholder="Any name" pattern="\w{1,32}" title="A-Z, a-z, 0-9 and _" required />
      <button>Log in</button>
    </form>
  );
}
