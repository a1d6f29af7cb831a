<script lang="ts">
  import Form from '../../components/Form.svelte';
  import { session } from '../../lib/session.svelte';
  import { t } from '../../texts';
  import Enrolment from '../accounts/Enrolment.svelte';
  import { factorTexts } from '../accounts/texts';
  import Entrance from './Entrance.svelte';
</script>

<Entrance title={factorTexts.setUp} text={factorTexts.required}>
  <Enrolment />
  <Form label={t.frame.signOut} primary={false} submit={() => session.signOut()} />
</Entrance>
