import { mount } from 'svelte';
import App from './App.svelte';
import { applyTheme } from './lib/theme';
import './styles/index.css';

applyTheme();
mount(App, { target: document.body });
